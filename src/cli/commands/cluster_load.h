// SPDX-License-Identifier: Apache-2.0
//
// Writes a staged load into a cluster: keyspace by keyspace, in key order, one atomic batch at a
// time. So a failure splits the keys into those that are written, one batch in doubt, and those
// that are not written.
// An append puts each key only if it is missing, so its batches are not atomic.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "cli/store/client_command.h"
#include "cli/store/store.h"
#include "cli/transfer/staged_load.h"

namespace firn::cli {

// Why an append stops.
Error KeyTakenError(const std::string& key, bool has_written);

// The value of --resume-from: a key in hex, after its keyspace and a colon if the file names one.
struct ResumePoint {
  static Result<ResumePoint> Parse(const std::string& text);
  std::string Format() const;

  std::string keyspace;
  std::string key;
};

class ClusterLoad {
 public:
  // Is called before each batch of keyspaces or keys, with the number of keys so far. An error
  // stops the load.
  using Progress = std::function<Result<void>(std::uint64_t keys)>;

  ClusterLoad(transfer::StagedLoad& staged, Store& store, bool appends)
      : staged_(staged), store_(store), appends_(appends) {}

  // Skips the keys before `first`. Writes nothing if a row is too large for the cluster, the rows
  // are too large for its quota, or a member is too old for them. Creates all keyspaces before any
  // key.
  Outcome Run(const ResumePoint& first, const Progress& progress);

  std::uint64_t written_keys() const { return written_; }
  // Keys whose lease ended during the load, before they were written.
  std::uint64_t expired_keys() const { return expired_; }
  // Whether an append has met the keys of another writer, which resuming it would replace.
  bool has_conflict() const { return !taken_.empty(); }
  // After a failure, says what is written, what is in doubt and what is not written.
  std::string DescribeWritten() const;

 private:
  struct Row {
    std::size_t keyspace;  // Its position in StagedLoad::keyspaces.
    std::string key;
    std::string value;
    std::int64_t expires_at_ms;
    std::int64_t lease;  // As the file names it.
    std::int64_t lease_ttl;
    transfer::Origin origin;
  };

  Row RowOf(const transfer::Record& record) const;
  StoreEntry EntryOf(const Row& row, std::int64_t lease) const;
  const transfer::StagedKeyspace& KeyspaceOf(const Row& row) const {
    return staged_.keyspaces()[row.keyspace];
  }
  std::string QuotedKey(const Row& row) const;
  std::string NameOf(const Row& row) const;
  bool IsBefore(const transfer::Record& record, const ResumePoint& first) const;
  Result<std::vector<Row>> FindRowsToCheck(const ResumePoint& first, const Progress& progress);
  Reply<Done> CheckRows(const std::vector<Row>& rows);
  Reply<Done> CreateKeyspaces(std::size_t first, std::size_t count);
  Reply<Done> WriteBatch();
  Reply<Done> AppendBatch();
  Reply<std::vector<PutOutcome>> PutMissingKeys();
  Reply<std::vector<StoreEntry>> EntriesOf(std::span<const Row> rows);
  // Returns whether it found any.
  Reply<bool> ForgetEndedLeases();

  transfer::StagedLoad& staged_;
  Store& store_;
  const bool appends_;
  std::vector<Row> batch_;
  std::size_t batch_bytes_ = 0;
  std::size_t request_rows_max_ = SIZE_MAX;      // Shrinks if the cluster refuses a batch.
  std::uint64_t store_bytes_ = 0;                // What the rows add to the store.
  std::map<std::int64_t, std::int64_t> leases_;  // From the file's ID to the new one; 0 once ended.
  std::uint64_t skipped_ = 0;
  std::uint64_t written_ = 0;
  std::uint64_t expired_ = 0;
  std::string last_written_;       // Quoted.
  std::string taken_;              // The rows whose keys another writer has added.
  std::string unchecked_;          // The row whose check has failed.
  std::size_t rows_in_doubt_ = 0;  // At the start of batch_.
};

}  // namespace firn::cli
