// SPDX-License-Identifier: Apache-2.0
//
// `firn inspect` dumps a WAL segment, table or manifest. `firn verify` checks a whole database.
#include <cstdio>

#include "base/check.h"
#include "base/text.h"
#include "cli/commands.h"
#include "db/version/manifest.h"
#include "env/posix_file_system.h"
#include "firn/database.h"
#include "sstable/table.h"
#include "wal/log_format.h"
#include "wal/operations.h"

namespace firn::cli {

// --- `firn inspect wal`.
//
// Prints every record with an intact header, even past corruption, and reports where the checksum
// chain breaks. Only replay, which sees the other segments, can tell what recovery would keep.

namespace {

using Sighting = wal::SegmentReader::Sighting;

void PrintHeader(const wal::SegmentHeader& header) {
  std::printf("segment %llu of %llu bytes, from position %llu\n",
              static_cast<unsigned long long>(header.number.value),
              static_cast<unsigned long long>(header.capacity),
              static_cast<unsigned long long>(header.predecessor.position));
  if (header.predecessor.segment.value != 0) {
    std::printf("follows segment %llu, which ended at %llu\n",
                static_cast<unsigned long long>(header.predecessor.segment.value),
                static_cast<unsigned long long>(header.predecessor.offset));
  }
}

// Describes the first operations of a batch, such as "put user:1 (5 bytes)".
std::string DescribeBatch(std::string_view payload) {
  constexpr int kShown = 3;
  std::string text;
  int count = 0;
  const Result<void> sound =
      VisitOperations(payload, [&](const BatchOperation& operation) -> Result<void> {
        if (++count <= kShown && operation.kind == Kind::kRangeDelete) {
          text += " delete from " + Printable(operation.key, 32) +
                  (operation.reaches_end ? " on" : " to " + Printable(operation.value, 32));
        } else if (count <= kShown) {
          const bool has_value = operation.kind != Kind::kDelete;
          const bool is_put =
              operation.kind == Kind::kPut || operation.kind == Kind::kPutWithExpiry;
          text += is_put ? " put " : has_value ? " merge " : " delete ";
          text += Printable(operation.key, 32);
          text += has_value ? " (" + std::to_string(operation.value.size()) + " bytes)" : "";
        }
        return {};
      });
  if (count > kShown) {
    text += " and " + std::to_string(count - kShown) + " more";
  }
  return sound ? text : text + " then " + sound.error().Describe();
}

class SegmentPrinter {
 public:
  explicit SegmentPrinter(wal::SegmentReader& reader) : reader_(reader) {}

  // Returns false if the record chain breaks before the end of the written data.
  Result<bool> Run() {
    FIRN_TRY_ASSIGN(const std::string_view bytes, reader_.View(0, wal::kSegmentHeaderBytes));
    FIRN_TRY_ASSIGN(const wal::SegmentHeader header, wal::DecodeSegmentHeader(bytes));
    PrintHeader(header);
    running_crc_ = header.crc;
    FIRN_TRY(PrintChain());
    FIRN_TRY(PrintBehind());
    std::printf("%llu records up to %llu\n", static_cast<unsigned long long>(records_),
                static_cast<unsigned long long>(end_));
    return written_end_ <= end_;
  }

 private:
  // Prints consecutive records while the running checksum matches.
  Result<void> PrintChain() {
    for (;;) {
      const wal::RecordPlace place{.segment = reader_.number(), .offset = end_};
      FIRN_TRY_ASSIGN(const std::string_view head, reader_.View(end_, wal::kRecordHeaderBytes));
      if (head.size() < wal::kRecordHeaderBytes || !wal::IsRecordHeader(head.data(), place)) {
        return {};
      }
      const wal::RecordHeader header = wal::LoadRecordHeader(head.data());
      FIRN_TRY_ASSIGN(const std::string_view record,
                      reader_.View(end_, wal::kRecordHeaderBytes + header.length));
      if (record.size() < wal::kRecordHeaderBytes + header.length) {
        return {};
      }
      const std::string_view payload = record.substr(wal::kRecordHeaderBytes);
      running_crc_ = Crc32c(payload, wal::RunningCrcOfFields(record.data(), running_crc_));
      if (running_crc_ != header.running_crc) {
        return {};
      }
      Print({.offset = end_, .header = header},
            header.kind == wal::RecordKind::kBatch ? DescribeBatch(payload) : "");
      ++records_;
      end_ += wal::RecordBytes(header.length);
    }
  }

  Result<void> PrintBehind() {
    FIRN_TRY_ASSIGN(
        written_end_,
        reader_.Find({.from = end_, .to = reader_.size(), .visit = [](const Sighting& sighting) {
                        Print(sighting, " behind the break");
                        return false;
                      }}));
    return {};
  }

  static void Print(const Sighting& sighting, const std::string& what) {
    std::printf("@%-10llu %-6s sequence %llu, %u bytes%s\n",
                static_cast<unsigned long long>(sighting.offset),
                std::string(wal::Name(sighting.header.kind)).c_str(),
                static_cast<unsigned long long>(sighting.header.first.value),
                sighting.header.length, what.c_str());
  }

  wal::SegmentReader& reader_;
  std::uint64_t end_ = wal::kFirstRecord;
  std::uint64_t written_end_ = 0;
  std::uint64_t records_ = 0;
  std::uint32_t running_crc_ = 0;
};

Result<void> Inspect(const std::string& path) {
  const FilePath split = SplitPath(path);
  const auto number = ParseWalFileName(split.name);
  if (!number) {
    return Error{ErrorCode::kInvalidArgument,
                 path + ": not a log segment's name, such as 000001.wal"};
  }
  FIRN_TRY_ASSIGN(const std::unique_ptr<wal::SegmentReader> reader,
                  wal::SegmentReader::Open(*PosixFileSystem(), split.directory, *number));
  FIRN_TRY_ASSIGN(const bool unbroken, SegmentPrinter(*reader).Run());
  if (!unbroken) {
    return Error{ErrorCode::kCorruption,
                 path + ": the chain breaks before the end, torn or being written"};
  }
  return {};
}

}  // namespace

int InspectWal(const std::string& path) {
  const Result<void> inspected = Inspect(path);
  return inspected ? kOk : Fail("inspect wal", inspected.error());
}

// --- `firn inspect table`.

int InspectTable(const std::string& path) {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  auto table = Table::Open(*PosixFileSystem(), path, std::make_shared<BlockCache>(kCacheBytes));
  if (!table) {
    return Fail("inspect table", table.error());
  }
  const TableProperties& about = (*table)->properties();
  auto number = [](const char* name, std::uint64_t value) {
    std::printf("%-18s %llu\n", name, static_cast<unsigned long long>(value));
  };
  std::printf("%-18s %016llx\n", "table id", static_cast<unsigned long long>((*table)->id()));
  number("file bytes", about.file_bytes);
  number("entries", about.entry_count);
  number("tombstones", about.tombstone_count);
  number("key bytes", about.key_bytes);
  number("value bytes", about.value_bytes);
  number("blocks", about.block_count);
  number("filter bits", about.filter_bits);
  number("smallest sequence", about.smallest_sequence.value);
  number("largest sequence", about.largest_sequence.value);
  std::printf("%-18s %s\n", "smallest key", Printable(about.smallest_key).c_str());
  std::printf("%-18s %s\n", "largest key", Printable(about.largest_key).c_str());
  const Result<std::uint64_t> verified = (*table)->Verify();
  if (!verified) {
    return Fail("inspect table", verified.error());
  }
  std::printf("%-18s %llu bytes of blocks, all sound\n", "verified",
              static_cast<unsigned long long>(*verified));
  return kOk;
}

// --- `firn inspect manifest`.

namespace {

void PrintNumber(const char* name, std::uint64_t value) {
  std::printf("  %s %llu\n", name, static_cast<unsigned long long>(value));
}

void PrintEdit(std::size_t number, const VersionEdit& edit) {
  std::printf("edit %zu\n", number);
  for (const VersionEdit::Removed& removed : edit.removed) {
    std::printf("  - L%d %s\n", removed.level, Describe(removed.table).c_str());
  }
  for (const VersionEdit::Added& added : edit.added) {
    std::printf("  + L%d %s %llu entries %llu bytes [%s .. %s]\n", added.level,
                Describe(added.table.name).c_str(),
                static_cast<unsigned long long>(added.table.properties.entry_count),
                static_cast<unsigned long long>(added.table.bytes()),
                Printable(added.table.smallest_key()).c_str(),
                Printable(added.table.largest_key()).c_str());
  }
  edit.range_tombstones.ForEach([](const RangeTombstone& range) {
    std::printf("  deleted up to write %llu: [%s .. %s)\n",
                static_cast<unsigned long long>(range.sequence.value),
                Printable(range.lower).c_str(),
                range.upper ? Printable(*range.upper).c_str() : "the end");
  });
  if (edit.next_table) {
    PrintNumber("next table", edit.next_table->value);
  }
  if (edit.min_wal) {
    PrintNumber("oldest log segment", edit.min_wal->value);
  }
  if (edit.last_sequence) {
    PrintNumber("last sequence", edit.last_sequence->value);
  }
  if (edit.applied_index) {
    PrintNumber("applied index", *edit.applied_index);
  }
  if (edit.replica_state) {
    PrintNumber("bytes of replica state", edit.replica_state->size());
  }
}

}  // namespace

int InspectManifest(const std::string& path) {
  const auto number = ParseManifestName(SplitPath(path).name);
  if (!number) {
    return Fail("inspect manifest", {ErrorCode::kInvalidArgument,
                                     path + ": not a manifest's name, such as MANIFEST-000001"});
  }
  const Result<std::string> bytes = ReadWholeFile(*PosixFileSystem(), path);
  if (!bytes) {
    return Fail("inspect manifest", bytes.error());
  }
  const Result<ManifestContent> content = ParseManifest(*bytes, *number);
  if (!content) {
    return Fail("inspect manifest", content.error());
  }
  for (std::size_t i = 0; i < content->edits.size(); ++i) {
    PrintEdit(i + 1, content->edits[i]);
  }
  std::printf("%zu edits in %llu bytes\n", content->edits.size(),
              static_cast<unsigned long long>(content->valid_bytes));
  if (content->valid_bytes < bytes->size()) {
    return Fail("inspect manifest",
                {ErrorCode::kCorruption, path + " @" + std::to_string(content->valid_bytes) +
                                             ": no whole edit in the last " +
                                             std::to_string(bytes->size() - content->valid_bytes) +
                                             " bytes, torn or being written"});
  }
  return kOk;
}

// --- `firn verify`.

// Opening replays the log, which checks it; Verify reads the tables.
int Verify(const std::string& directory) {
  Options options;
  options.read_only = true;
  options.create_if_missing = false;
  const Result<Database> database = Database::Open(directory, options);
  if (!database) {
    return Fail("verify", database.error());
  }
  const Result<std::uint64_t> verified = database->Verify();
  if (!verified) {
    return Fail("verify", verified.error());
  }
  std::uint64_t tables = 0;
  for (const LevelInfo& level : database->Levels()) {
    tables += level.tables.size();
  }
  std::printf("%s: sound, %llu tables, %llu bytes of blocks read\n", directory.c_str(),
              static_cast<unsigned long long>(tables), static_cast<unsigned long long>(*verified));
  return kOk;
}

}  // namespace firn::cli
