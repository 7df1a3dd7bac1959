// SPDX-License-Identifier: Apache-2.0
//
// Merges the inputs of a compaction into one stream in entry order. A table of level 0 is a source
// of its own; the tables of a sorted level follow each other in one, and each is let go of when it
// has been read. Inputs share no entry, since a sequence number belongs to one write; except where
// a merge of level 0 ended half-way, whose outputs stay (job.h). Large values are left out: a merge
// would hold one for each source. Forward only, one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/loser_tree.h"
#include "db/compaction/picker.h"
#include "db/format/entry.h"
#include "firn/result.h"
#include "sstable/table_cursor.h"

namespace firn {

// Walks tables that follow each other in key order as if they were one.
class RunScan {
 public:
  // Reads about `read_bytes` at once.
  RunScan(TableList tables, std::uint64_t read_bytes)
      : tables_(std::move(tables)), read_bytes_(read_bytes) {}

  // Positions on the first entry.
  Result<void> Start() { return OpenNext(); }
  Result<void> Next();
  bool valid() const { return scan_ != nullptr; }
  const Entry& entry() const { return entry_; }
  // As those of Table::Scan.
  bool value_is_left_out() const { return scan_->value_is_left_out(); }
  std::unique_ptr<ValueSource> OpenValue() const;
  std::uint64_t head() const { return head_; }
  void set_shared_prefix(std::size_t length) { shared_prefix_ = length; }
  std::uint64_t bytes_read() const { return bytes_read_; }

 private:
  Result<void> OpenNext();
  Result<void> Load();
  Result<void> MarkDamaged(Result<void> result) const;

  TableList tables_;
  std::uint64_t read_bytes_;
  std::size_t next_table_ = 0;
  std::unique_ptr<Table::Scan> scan_;
  Entry entry_;
  std::uint64_t head_ = 0;
  std::size_t shared_prefix_ = 0;
  std::uint64_t bytes_read_ = 0;
};

class CompactionMerge {
 public:
  // The sources share about `memory_bytes` for what they read.
  CompactionMerge(const CompactionPlan& plan, std::size_t memory_bytes);

  // Before anything else.
  Result<void> Start();
  bool valid() const { return !sources_.empty() && sources_[tree_.winner()].valid(); }
  const Entry& entry() const { return sources_[tree_.winner()].entry(); }
  // As those of Table::Scan.
  bool value_is_left_out() const { return sources_[tree_.winner()].value_is_left_out(); }
  std::unique_ptr<ValueSource> OpenValue() const { return sources_[tree_.winner()].OpenValue(); }
  Result<void> Next();
  std::uint64_t bytes_read() const;

 private:
  struct Before {
    const std::vector<RunScan>* sources;
    bool operator()(std::size_t a, std::size_t b) const;
  };

  std::vector<RunScan> sources_;
  LoserTree<Before> tree_;
};

}  // namespace firn
