// SPDX-License-Identifier: Apache-2.0
//
// A small in-memory database with a known history, for the damage and repair tests. It has three
// levels and several log segments, and ends in a close or a kill. It computes which writes must be
// recovered, or reported as lost, after damage to its log.
#pragma once

#include <algorithm>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "db/directory/directory.h"
#include "engine/scripts.h"
#include "wal/log_format.h"

namespace firn {

struct SpecimenKind {
  WalAppend way = WalAppend::kWrite;
  bool closed = false;                 // False means killed.
  std::optional<Compression> dense{};  // The kind of dense tables below level 0, if any.
  bool is_packed = false;              // They have small records. Requires kDense.

  std::string Name() const {
    return std::string(way == WalAppend::kWrite ? "Written" : "Mapped") +
           (closed ? "Closed" : "Killed") +
           (!dense                        ? ""
            : dense == Compression::kZstd ? "Zstd"
            : is_packed                   ? "Packed"
                                          : "Dense");
  }
  friend void PrintTo(const SpecimenKind& kind, std::ostream* out) { *out << kind.Name(); }
};

class Specimen {
 public:
  explicit Specimen(const SpecimenKind& kind) : runner_(MakeOptions(kind)) {
    if (kind.is_packed) {
      runner_.UsePackedPages();
    } else if (kind.dense) {
      runner_.UseDenseTables();
    }
    Grow(kind.is_packed ? 12 : kind.dense ? 200 : 60);
    if (kind.dense) {
      EXPECT_GT(runner_.CountDenseFiles(), 1u);
    }
    if (kind.closed) {
      runner_.Flush();  // Each turn then leaves a segment.
      runner_.Close();
      for (int turn = 0; turn < 3; ++turn) {
        runner_.Open();
        WriteSome(runner_, 20, 40, 90);
        runner_.Close();
      }
    }
    files_ = runner_.engine().memory().CloneAfterKill();
    content_ = ContentAfter(runner_.history().begun());
    for (const std::string& name : files_->List(kTestDirectory).value()) {
      if (!name.starts_with(kReserveFilePrefix)) {  // Never read, and larger than all the rest.
        bytes_[name] = ReadWholeFile(*files_, PathOf(name)).value();
      }
    }
    ReadLog();
  }

  static std::string PathOf(const std::string& name) { return JoinPath(kTestDirectory, name); }

  const Options& options() const { return runner_.options(); }
  bool is_dense() const { return runner_.is_dense(); }
  const History& history() const { return runner_.history(); }
  const std::vector<Error>& errors() const { return runner_.errors(); }
  const MemoryFileSystem& files() const { return *files_; }
  // File contents, keyed by base name.
  const std::map<std::string, std::string>& bytes() const { return bytes_; }
  // The final content, and every key in the history.
  const History::Content& content() const { return content_; }
  const std::vector<std::string>& keys() const { return keys_; }
  // Returns the file's length without trailing zeros.
  std::size_t UsedBytes(const std::string& name) const {
    const auto last = bytes_.at(name).find_last_not_of('\0');
    return last == std::string::npos ? 0 : last + 1;
  }

  std::vector<std::string> NamesWith(std::string_view part) const {
    std::vector<std::string> names;
    for (const auto& [name, content] : bytes_) {
      if (name.find(part) != std::string::npos) {
        names.push_back(name);
      }
    }
    return names;
  }

  // Returns how many writes are in tables or provably synced in the log of `damaged`. A successful
  // open must recover them. Only claims in intact headers count.
  std::size_t LeastWrites(MemoryFileSystem& damaged) const {
    std::map<std::string, std::unique_ptr<ReadableFile>> now;  // Null for missing files.
    for (const Claim& claim : claims_) {
      if (!now.contains(claim.file)) {
        auto file = damaged.OpenReadable(PathOf(claim.file));
        now[claim.file] = file ? *std::move(file) : nullptr;
      }
    }
    std::uint64_t synced = 0;
    for (const Claim& claim : claims_) {
      std::string header(claim.bytes, '\0');
      const auto& file = now[claim.file];
      if (file != nullptr && file->Read(claim.offset, header).value() == claim.bytes &&
          bytes_.at(claim.file).compare(claim.offset, claim.bytes, header) == 0) {
        synced = std::max(synced, claim.position);
      }
    }
    std::size_t writes = writes_before_log_;
    for (const LoggedWrite& write : logged_) {
      if (write.position < synced) {
        writes = std::max(writes, write.number);
      }
    }
    return writes;
  }

 private:
  // A record or segment header's claim that everything before `position` is synced.
  struct Claim {
    std::string file;
    std::uint64_t offset = 0;
    std::size_t bytes = 0;
    std::uint64_t position = 0;
  };
  struct LoggedWrite {
    std::uint64_t position = 0;
    std::size_t number = 0;  // 1-based position in the history.
  };

  static Options MakeOptions(const SpecimenKind& kind) {
    Options options = SmallOptions();
    options.table_bytes = 4 << 10;
    options.level0_tables_max = 12;
    options.auto_compaction = false;  // Grow shapes the levels by hand.
    options.wal_append = kind.way;
    if (kind.dense) {
      options.compression = *kind.dense;
      options.table_bytes = 8 << 10;
    }
    return options;
  }

  void Grow(std::size_t deep_bytes) {
    runner_.Open();
    WriteSome(runner_, 100, deep_bytes, 90);
    runner_.Flush();
    runner_.CompactLevel(0);
    runner_.CompactLevel(1);
    WriteSome(runner_, 60, deep_bytes, 90);
    if (runner_.is_dense()) {  // Returns from its blob file.
      runner_.Put(ScriptRunner::Key(99), runner_.Value(900));
    }
    runner_.Flush();
    runner_.CompactLevel(0);
    for (int table = 0; table < 2; ++table) {
      WriteSome(runner_, 25, 40, 90);
      for (std::uint64_t key = 0; key < 2; ++key) {  // Into a blob file.
        runner_.Put(ScriptRunner::Key(100 + 2 * static_cast<std::uint64_t>(table) + key),
                    runner_.Value(520));
      }
      runner_.Flush();
    }
    WriteSome(runner_, 30, 40, 90);
    runner_.KillAndReopen();
    WriteSome(runner_, 30, 40, 90);
    runner_.Write({{ScriptRunner::Key(1), "batch"},
                   {ScriptRunner::Key(2), "batch"},
                   {ScriptRunner::Key(3), "batch"}});
    runner_.KillAndReopen();
    WriteSome(runner_, 60, 320, 90);  // Freezes a memtable, which is not flushed yet.
    runner_.Sync();
    for (std::uint64_t i = 0; i < 6; ++i) {
      runner_.Put(ScriptRunner::Key(10 * i), runner_.Value(40));
    }
  }

  History::Content ContentAfter(std::size_t writes) {
    History::Content content;
    for (std::size_t i = 0; i < writes; ++i) {
      for (const History::Operation& operation : runner_.history().writes()[i]) {
        keys_.push_back(operation.key);
        if (operation.value) {
          content[operation.key] = *operation.value;
        } else {
          content.erase(operation.key);
        }
      }
    }
    std::ranges::sort(keys_);
    keys_.erase(std::ranges::unique(keys_).begin(), keys_.end());
    return content;
  }

  void ReadLog() {
    std::map<std::uint64_t, std::size_t> number_of_sequence;
    std::uint64_t next_sequence = 1;
    for (std::size_t i = 0; i < history().begun(); ++i) {
      number_of_sequence[next_sequence] = i + 1;
      next_sequence += history().writes()[i].size();
    }
    for (const std::string& name : NamesWith(".wal")) {
      const std::string& bytes = bytes_[name];
      const Result<wal::SegmentHeader> header = wal::DecodeSegmentHeader(bytes);
      if (!header) {
        continue;  // A preallocated spare segment.
      }
      const wal::SegmentHeader& segment = *header;
      const std::uint64_t start = segment.predecessor.position;
      claims_.push_back({name, 0, wal::kSegmentHeaderBytes, start - segment.unsynced});
      std::uint64_t offset = wal::kFirstRecord;
      while (offset + wal::kRecordHeaderBytes <= bytes.size() &&
             wal::IsRecordHeader(&bytes[offset], {segment.number, offset})) {
        const wal::RecordHeader record = wal::LoadRecordHeader(&bytes[offset]);
        if (record.unsynced != wal::kUnsyncedUnknown) {
          claims_.push_back(
              {name, offset, wal::kRecordHeaderBytes, start + offset - record.unsynced});
        }
        if (record.kind == wal::RecordKind::kBatch) {
          logged_.push_back({start + offset, number_of_sequence.at(record.first.value)});
        }
        offset += wal::RecordBytes(record.length);
      }
    }
    writes_before_log_ = logged_.empty() ? history().begun() : logged_.front().number - 1;
  }

  ScriptRunner runner_;
  std::shared_ptr<MemoryFileSystem> files_;
  std::map<std::string, std::string> bytes_;
  History::Content content_;
  std::vector<std::string> keys_;
  std::vector<Claim> claims_;
  std::vector<LoggedWrite> logged_;
  std::size_t writes_before_log_ = 0;
};

}  // namespace firn
