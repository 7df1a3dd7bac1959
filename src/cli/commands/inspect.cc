// SPDX-License-Identifier: Apache-2.0
//
// `firn inspect` dumps WAL segments, tables or manifests. It fails if a file is corrupt.
#include <algorithm>
#include <chrono>
#include <cinttypes>
#include <cstdio>
#include <vector>

#include "base/check.h"
#include "base/printable.h"
#include "cli/commands/commands.h"
#include "cli/common/command_line.h"
#include "cli/common/error_report.h"
#include "cli/common/path_kind.h"
#include "cli/common/paths.h"
#include "db/version/manifest.h"
#include "env/posix_file_system.h"
#include "sstable/table.h"
#include "wal/log_format.h"
#include "wal/operations.h"
#include "wal/segment_reader.h"
#include "wal/wal_file_name.h"

namespace firn::cli {

namespace {

void PrintHeader(const wal::SegmentHeader& header) {
  std::printf("segment %" PRIu64 " of %" PRIu64 " bytes, from position %" PRIu64 "\n",
              header.number.value, header.capacity, header.predecessor.position);
  if (header.predecessor.segment.value != 0) {
    std::printf("follows segment %" PRIu64 ", which ended at %" PRIu64 "\n",
                header.predecessor.segment.value, header.predecessor.offset);
  }
}

// Describes the first operations of a batch, such as "put user:1 (5 bytes)".
std::string DescribeBatch(std::string_view payload) {
  constexpr int kShown = 3;
  std::string text;
  int count = 0;
  const Result<void> parsed =
      VisitOperations(payload, [&](const BatchOperation& operation) -> Result<void> {
        if (++count <= kShown && operation.kind == Kind::kRangeDelete) {
          text += " delete from " + Printable(operation.key, 32) +
                  (operation.reaches_end ? " to the end" : " to " + Printable(operation.value, 32));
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
  return parsed ? text : text + " then " + parsed.error().Describe();
}

void PrintRecord(std::uint64_t offset, const wal::RecordHeader& header, const std::string& note) {
  std::printf("@%-10" PRIu64 " %-6s sequence %" PRIu64 ", %u bytes%s\n", offset,
              std::string(wal::Name(header.kind)).c_str(), header.first.value, header.length,
              note.c_str());
}

// Prints every record with an intact header, even past corruption, and reports where the checksum
// chain breaks. Only replay, which sees the other segments, can tell what recovery would keep.
// Returns false if the record chain breaks before the end of the written data.
Result<bool> PrintRecords(wal::SegmentReader& reader) {
  std::uint64_t end = wal::kFirstRecord;
  std::uint64_t count = 0;
  for (std::uint32_t running_crc = reader.header().crc;; ++count) {
    FIRN_TRY_ASSIGN(const auto record, reader.ReadRecord(end, running_crc));
    if (!record.header_ok || !record.content_ok) {
      break;
    }
    const bool is_batch = record.header.kind == wal::RecordKind::kBatch;
    PrintRecord(end, record.header, is_batch ? DescribeBatch(record.payload) : "");
    end += wal::RecordBytes(record.header.length);
    running_crc = record.header.running_crc;
  }
  const auto print = [](std::uint64_t offset, const wal::RecordHeader& header) {
    PrintRecord(offset, header, " after the break");
    return false;
  };
  FIRN_TRY_ASSIGN(const std::uint64_t written, reader.FindHeaders(end, reader.size(), print));
  std::printf("%" PRIu64 " records up to %" PRIu64 "\n", count, end);
  return written <= end;
}

Result<void> Inspect(const std::string& path) {
  const FilePath split = SplitPath(path);
  const auto number = ParseWalFileName(split.name);
  if (!number) {
    return Error{ErrorCode::kInvalidArgument,
                 path + ": expected a log segment name such as 000001.wal"};
  }
  FIRN_TRY_ASSIGN(wal::SegmentReader reader,
                  wal::SegmentReader::Open(*PosixFileSystem(), split.directory, *number));
  if (!reader.has_header() && !reader.is_misnamed()) {
    return Error{ErrorCode::kCorruption, path + ": " + reader.header_error()};
  }
  PrintHeader(reader.header());
  FIRN_TRY_ASSIGN(const bool unbroken, PrintRecords(reader));
  if (!unbroken) {
    return Error{ErrorCode::kCorruption,
                 path + ": invalid record; the file is corrupt, torn or still being written"};
  }
  return {};
}

int InspectWal(const std::string& path) {
  const Result<void> inspected = Inspect(path);
  return inspected ? kOk : Fail("inspect wal", inspected.error());
}

std::string DictionaryOf(const DenseProperties& dense) {
  if (dense.phrases_id == 0) {
    return dense.has_dictionary ? "zstd" : "none";
  }
  char text[32];
  std::snprintf(text, sizeof text, "phrases %016" PRIx64, dense.phrases_id);
  return text;
}

// Without pages or a dictionary, the properties do not show the file's codec.
const char* BaselineOf(const DenseProperties& dense) {
  return dense.has_pages() ? "LZ4" : dense.has_dictionary ? "Zstd level 1" : "the codec of flushes";
}

void PrintDenseProperties(const TableProperties& properties) {
  const DenseProperties& dense = properties.dense;
  if (dense == DenseProperties{}) {
    return;
  }
  std::printf("%-18s %" PRIu64 "\n", "uncompressed bytes",
              properties.key_bytes + properties.value_bytes);
  std::printf("%-18s about %" PRIu64 " against %s\n", "saved bytes", dense.saved_bytes,
              BaselineOf(dense));
  std::printf("%-18s %s\n", "dictionary", DictionaryOf(dense).c_str());
  std::printf("%-18s %s\n", "settled", dense.is_settled ? "yes" : "no");
  if (dense.has_packed_pages) {
    std::printf("%-18s yes\n", "packed pages");
  }
}

int InspectTable(const std::string& path) {
  constexpr std::size_t kCacheBytes = std::size_t{1} << 20;
  auto table = Table::Open(*PosixFileSystem(), path, std::make_shared<BlockCache>(kCacheBytes));
  if (!table) {
    return Fail("inspect table", table.error());
  }
  const TableProperties& properties = (*table)->properties();
  auto number = [](const char* name, std::uint64_t value) {
    std::printf("%-18s %" PRIu64 "\n", name, value);
  };
  std::printf("%-18s %016" PRIx64 "\n", "table id", (*table)->id());
  number("file bytes", properties.file_bytes);
  number("entries", properties.entry_count);
  number("tombstones", properties.tombstone_count);
  number("key bytes", properties.key_bytes);
  number("value bytes", properties.value_bytes);
  PrintDenseProperties(properties);
  number("blocks", properties.block_count);
  number("filter bits", properties.filter_bits);
  number("smallest sequence", properties.smallest_sequence.value);
  number("largest sequence", properties.largest_sequence.value);
  std::printf("%-18s %s\n", "smallest key", Printable(properties.smallest_key).c_str());
  std::printf("%-18s %s\n", "largest key", Printable(properties.largest_key).c_str());
  for (const BlobUse& use : properties.blob_uses) {
    std::printf("%-18s %" PRIu64 " bytes in blob file %" PRIu64 "\n", "references", use.bytes,
                use.file.value);
  }
  const Result<std::uint64_t> verified = (*table)->Verify();
  if (!verified) {
    return Fail("inspect table", verified.error());
  }
  std::printf("%-18s %" PRIu64 " bytes of blocks, no errors\n", "verified", *verified);
  return kOk;
}

void PrintNumber(const char* name, std::uint64_t value) {
  std::printf("  %s %" PRIu64 "\n", name, value);
}

void PrintDenseLine(const TableProperties& properties) {
  if (const DenseProperties& dense = properties.dense; dense != DenseProperties{}) {
    std::printf("    %" PRIu64 " bytes uncompressed, about %" PRIu64
                " saved against %s, dictionary %s, %s%s\n",
                properties.key_bytes + properties.value_bytes, dense.saved_bytes, BaselineOf(dense),
                DictionaryOf(dense).c_str(), dense.is_settled ? "settled" : "not settled",
                dense.has_packed_pages ? ", packed pages" : "");
  }
}

void PrintTime(const TimeRecord& time) {
  const auto milliseconds = [](auto duration) -> std::int64_t {
    return std::chrono::floor<std::chrono::milliseconds>(duration).count();
  };
  std::printf("  time %" PRId64 " ms, of which %" PRId64 " ms are unconfirmed downtime\n",
              milliseconds(time.now()), milliseconds(time.gap));
  std::printf("  offset of the wall clock %" PRId64 " ms\n", milliseconds(time.offset));
}

void PrintEdit(std::size_t number, const VersionEdit& edit) {
  std::printf("edit %zu\n", number);
  for (const VersionEdit::Removed& removed : edit.removed) {
    const std::string place =
        removed.table.is_blob_file() ? "blob" : "L" + std::to_string(removed.level);
    std::printf("  - %s %s\n", place.c_str(), Describe(removed.table).c_str());
  }
  for (const VersionEdit::Added& added : edit.added) {
    if (added.table.name.is_blob_file()) {
      std::printf("  + blob %s %" PRIu64 " chunks %" PRIu64 " bytes\n",
                  Describe(added.table.name).c_str(), added.table.properties.entry_count,
                  added.table.bytes());
      PrintDenseLine(added.table.properties);
      continue;
    }
    std::printf("  + L%d %s %" PRIu64 " entries %" PRIu64 " bytes [%s .. %s]\n", added.level,
                Describe(added.table.name).c_str(), added.table.properties.entry_count,
                added.table.bytes(), Printable(added.table.smallest_key()).c_str(),
                Printable(added.table.largest_key()).c_str());
    PrintDenseLine(added.table.properties);
    for (const BlobUse& use : added.table.properties.blob_uses) {
      std::printf("    references %" PRIu64 " bytes in blob file %" PRIu64 "\n", use.bytes,
                  use.file.value);
    }
  }
  edit.range_tombstones.ForEach([](const RangeTombstone& range) {
    std::printf("  range tombstone at sequence %" PRIu64 ": [%s .. %s)\n", range.sequence.value,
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
  if (edit.time) {
    PrintTime(*edit.time);
  }
}

int InspectManifest(const std::string& path) {
  const auto number = ParseManifestName(SplitPath(path).name);
  if (!number) {
    return Fail("inspect manifest", {ErrorCode::kInvalidArgument,
                                     path + ": expected a manifest name such as MANIFEST-000001"});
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
  std::printf("%zu edits in %" PRIu64 " bytes\n", content->edits.size(), content->valid_bytes);
  if (content->valid_bytes < bytes->size()) {
    return Fail("inspect manifest",
                {ErrorCode::kCorruption, path + " @" + std::to_string(content->valid_bytes) +
                                             ": no complete edit in the last " +
                                             std::to_string(bytes->size() - content->valid_bytes) +
                                             " bytes; the file is torn or still being written"});
  }
  return kOk;
}

struct InspectedKind {
  const char* name;
  const char* summary;
  bool (*has_name)(const std::string& name);
  int (*dump)(const std::string& path);
};

constexpr InspectedKind kInspectedKinds[] = {
    {"wal", "Print the header and records of a write-ahead log segment",
     [](const std::string& name) { return ParseWalFileName(name).has_value(); }, InspectWal},
    {"table", "Print the properties of a table or blob file and verify its blocks",
     [](const std::string& name) { return ParseTableName(name).has_value(); }, InspectTable},
    {"manifest", "Print the version edits in a manifest",
     [](const std::string& name) { return ParseManifestName(name).has_value(); }, InspectManifest},
};

// A segment that is prepared for later has no header yet.
bool IsSpareSegment(const std::string& directory, const std::string& name) {
  std::string head(wal::kFirstRecord, '\0');
  const auto file = PosixFileSystem()->OpenReadable(JoinPath(directory, name));
  return ParseWalFileName(name) && file && (*file)->Read(0, head) &&
         head.find_first_not_of('\0') == std::string::npos;
}

// Dumps the file of this name, or without one all files of the kind.
Result<int> InspectDirectory(const InspectedKind& kind, const std::string& path,
                             const std::string& only) {
  FIRN_TRY_ASSIGN(const std::string directory, FindTables(path));
  if (!only.empty()) {
    return kind.dump(JoinPath(directory, only));
  }
  FIRN_TRY_ASSIGN(std::vector<std::string> names, PosixFileSystem()->List(directory));
  std::erase_if(names, [&](const std::string& name) { return !kind.has_name(name); });
  std::ranges::sort(names);
  if (names.empty()) {
    std::printf("%s: no %s files\n", directory.c_str(), kind.name);
  }
  int exit_code = kOk;
  for (const std::string& name : names) {
    std::printf("%s%s:\n", name == names.front() ? "" : "\n", name.c_str());
    std::fflush(stdout);
    if (IsSpareSegment(directory, name)) {
      std::puts("no header: prepared for later, or erased");
    } else {
      exit_code = std::max(exit_code, kind.dump(JoinPath(directory, name)));
    }
  }
  return exit_code;
}

}  // namespace

void AddInspectCommand(const Command& firn) {
  const Command inspect = firn.Add("inspect", "Dump database files", R"(Examples:
  firn inspect wal /tmp/n1/000001.wal
  firn inspect table /tmp/n1/L0_001.sst
  firn inspect manifest --data /var/lib/app

Files are only read, so the database may be in use. A write in progress may then appear torn.)");
  for (const InspectedKind& kind : kInspectedKinds) {
    const Command command = inspect.Add(kind.name, kind.summary);
    const auto& file = command.Option("FILE", "File to dump");
    const auto& directory =
        command.Option("--data", "Dump FILE of this database, or all such files");
    command.Run([&, command]() -> Result<int> {
      if (command.Has("--data")) {
        return InspectDirectory(kind, directory, file);
      }
      if (!command.Has("FILE")) {
        std::fputs("FILE or --data is required\nRun with --help for more information.\n", stderr);
        return kUsage;
      }
      FIRN_TRY(RejectCluster(file));
      FIRN_TRY(RejectOtherProducts(SplitPath(file).directory));  // Their files are not corrupt.
      return kind.dump(file);
    });
  }
}

}  // namespace firn::cli
