// SPDX-License-Identifier: Apache-2.0
#include "archive/identity/former_archives.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "archive/identity/note_file.h"
#include "base/check.h"
#include "base/hash.h"
#include "base/text/hex.h"

namespace firn {
namespace {

constexpr std::string_view kFormerPrefix = "ARCHIVE-FORMER-";

std::string FormerNameOf(const LocalRecord& record) {
  return FormerArchivePrefix(record.database_id) + "-" + text::HexNumber(Hash64(record.url), 16);
}

// Whether the store has the last manifest that `lineage` knows, from one of its writers.
Result<bool> HasHistoryOf(ArchiveStore& store, const ArchiveManifest& newest,
                          const Lineage& lineage) {
  const Result<ArchiveManifest> last = lineage.newest_manifest == newest.number
                                           ? newest
                                           : ReadManifestWithBase(store, lineage.newest_manifest);
  if (!HasDamage(last)) {
    FIRN_TRY(last);
  }
  return last && std::ranges::count(lineage.writers, last->writer) > 0;
}

}  // namespace

std::string FormerArchivePrefix(std::uint64_t database_id) {
  return std::string(kFormerPrefix) + text::HexNumber(database_id, 16);
}

Result<std::vector<LocalRecord>> ReadFormerRecords(FileSystem& files,
                                                   const std::string& directory) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, files.List(directory));
  std::vector<LocalRecord> records;
  for (const std::string& name : names) {
    if (name.starts_with(kFormerPrefix)) {
      FIRN_TRY_ASSIGN(const std::string bytes, ReadWholeFile(files, JoinPath(directory, name)));
      if (Result<LocalRecord> record = DecodeLocalRecord(bytes)) {
        records.push_back(*std::move(record));
      }
    }
  }
  return records;
}

Result<void> KeepFormerRecord(FileSystem& files, const std::string& directory, LocalRecord record) {
  // The saved pieces are deleted or go to the next archive, so this one's run cannot continue.
  if (std::exchange(record.lineage.saved_end, 0) > 0) {
    record.common.reset();
  }
  return WriteNoteFile(files, directory, FormerNameOf(record), EncodeLocalRecord(record));
}

void DeleteFormerRecord(FileSystem& files, const std::string& directory,
                        const LocalRecord& record) {
  static_cast<void>(files.Delete(JoinPath(directory, FormerNameOf(record))));
}

// Several records have one id if the archive was copied, or if its URL was spelled in another way.
// A copy diverges from its source, and a spelling does not. The URLs cannot tell the two apart, so
// the content decides: the best record is the furthest one whose history the store has.
Result<const LocalRecord*> ChooseRecord(ArchiveStore& store, const ArchiveManifest& newest,
                                        std::vector<const LocalRecord*> records) {
  std::erase_if(records,
                [&](const LocalRecord* it) { return it->database_id != newest.database_id; });
  if (records.size() < 2) {
    return records.empty() ? nullptr : records.front();
  }
  const LocalRecord* best = nullptr;
  for (const LocalRecord* record : records) {
    if (best == nullptr || record->lineage.log_end > best->lineage.log_end) {
      FIRN_TRY_ASSIGN(const bool fits, HasHistoryOf(store, newest, record->lineage));
      best = fits ? record : best;
    }
  }
  if (best != nullptr) {
    return best;
  }
  const auto by_url = std::ranges::find(records, store.url(), &LocalRecord::url);
  return by_url != records.end() ? *by_url : records.front();
}

}  // namespace firn
