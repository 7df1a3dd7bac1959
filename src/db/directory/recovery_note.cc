// SPDX-License-Identifier: Apache-2.0
#include "db/directory/recovery_note.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <vector>

#include "base/check.h"
#include "db/directory/number_file.h"

namespace firn {
namespace {

constexpr SlotFormat kRecoveryNoteFormat{
    .name = "ARCHIVE-RECOVERY", .magic = "frnarchv", .field_bytes = 5 * sizeof(std::uint64_t)};

// Returns the numbers in ascending order.
std::vector<std::uint64_t> RecordNumbersIn(const DirectoryListing& listing) {
  std::vector<std::uint64_t> numbers;
  for (const std::string& name : listing.notes) {
    std::uint64_t number = 0;
    if (name.starts_with(kRecordFilePrefix)) {
      std::from_chars(name.data() + kRecordFilePrefix.size(), name.data() + name.size(), number);
    }
    if (number > 0) {
      numbers.push_back(number);
    }
  }
  std::ranges::sort(numbers);
  return numbers;
}

// A note names the newest record file of its time. One later file may be the torn start of a new
// record, on which nothing relies yet. Two show that the record has been replaced, even if a power
// loss has brought back the deleted files. Earlier releases thus end a note without knowing it.
bool IsRecordCurrent(std::uint64_t noted, const std::vector<std::uint64_t>& records) {
  const auto place = std::ranges::find(records, noted);
  return place != records.end() && std::distance(place, records.end()) <= 2;
}

Result<RecoveryNote> FindFirstRecovery(NumberFile& file, const std::vector<std::uint64_t>& records,
                                       const RecoveryNote& found) {
  if (records.empty()) {
    return found;
  }
  FIRN_TRY_ASSIGN(const std::vector<std::uint64_t> fields, file.Read());
  if (fields.empty() || !IsRecordCurrent(fields[0], records)) {
    return found;
  }
  RecoveryNote first{.manifest = {fields[1]},
                     .recovered = {fields[2]},
                     .last = {fields[3]},
                     .was_log_closed = fields[4] != 0};
  // The note precedes the sync of the replayed log, so a power loss may have shortened that since.
  if (found.recovered < first.recovered) {
    first.recovered = found.recovered;
    first.last = found.last;
  }
  return first;
}

}  // namespace

Result<RecoveryNote> ReadFirstRecovery(FileSystem& files, const std::string& directory,
                                       const DirectoryListing& listing, const RecoveryNote& found) {
  NumberFile file(files, directory, kRecoveryNoteFormat);
  return FindFirstRecovery(file, RecordNumbersIn(listing), found);
}

// Writes an unchanged note again, because its open may have been killed before the sync.
Result<RecoveryNote> NoteFirstRecovery(FileSystem& files, const std::string& directory,
                                       const DirectoryListing& listing, const RecoveryNote& found) {
  NumberFile file(files, directory, kRecoveryNoteFormat);
  const std::vector<std::uint64_t> records = RecordNumbersIn(listing);
  FIRN_TRY_ASSIGN(const RecoveryNote first, FindFirstRecovery(file, records, found));
  if (!records.empty()) {
    FIRN_TRY(file.Write({records.back(), first.manifest.value, first.recovered.value,
                         first.last.value, first.was_log_closed ? 1U : 0U}));
  }
  return first;
}

}  // namespace firn
