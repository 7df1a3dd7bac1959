// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/proof_ledger.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include "archive/format/frames.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr std::string_view kLedgerName = "ARCHIVE-PROOF";
constexpr std::string_view kLedgerMagic = "frnarchp";
// The record lists this among its damaged objects, where 0.4.0 ignores an unknown name.
constexpr std::string_view kFullCheckPrefix = "all/";

std::vector<std::string> ObjectsInTurn(const ReadQueue& queue, bool are_due) {
  std::vector<std::string> objects;
  for (const auto& [object, entry] : queue.entries) {
    if (entry.is_due == are_due) {
      objects.push_back(object);
    }
  }
  std::ranges::sort(objects, {}, [&queue](const auto& it) { return queue.entries.at(it).turn; });
  return objects;
}

void PutReadQueue(std::string& out, const ReadQueue& queue) {
  PutVarint(out, queue.last_turn);
  PutVarint(out, queue.overdraft);
  PutVarint(out, queue.entries.size());
  for (const auto& [object, entry] : queue.entries) {
    PutString(out, object);
    PutVarint(out, entry.bytes);
    PutVarint(out, entry.turn);
    PutVarint(out, entry.is_due ? 1 : 0);
    PutVarint(out, entry.checked_bytes);
  }
}

ReadQueue TakeReadQueue(Decoder& in) {
  ReadQueue queue{.last_turn = in.Varint(), .overdraft = in.Varint()};
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    const std::string object(in.String());
    queue.entries[object] = {.bytes = in.Varint(),
                             .turn = in.Varint(),
                             .is_due = in.Varint() != 0,
                             .checked_bytes = in.Varint()};
  }
  return queue;
}

}  // namespace

void ReadQueue::SetObjects(const std::vector<ObjectInfo>& needed) {
  std::map<std::string, Entry> known = std::exchange(entries, {});
  for (const ObjectInfo& object : needed) {
    if (!entries.insert(known.extract(object.name)).inserted) {
      entries[object.name] = {.bytes = object.bytes, .turn = ++last_turn};
    }
  }
}

void ReadQueue::ChooseSample(std::uint64_t budget, const std::set<std::string>& skipped) {
  std::uint64_t unread = 0;
  for (const auto& [object, entry] : entries) {
    unread += entry.is_due ? entry.bytes - std::min(entry.bytes, entry.checked_bytes) : 0;
  }
  std::uint64_t spent = std::max(overdraft, std::min(unread, budget));
  for (const std::string& object : ObjectsInTurn(*this, /*are_due=*/false)) {
    if (spent < budget && !skipped.contains(object)) {
      Entry& entry = entries.at(object);
      entry.is_due = true;
      spent += entry.bytes;
    }
  }
  overdraft = spent - std::min(spent, budget);
}

void ReadQueue::ChooseAll() {
  for (auto& [object, entry] : entries) {
    entry.is_due = true;
    entry.checked_bytes = 0;
  }
}

void ReadQueue::NoteIntact(const std::string& object) {
  Entry& entry = entries.at(object);
  FIRN_INVARIANT("I-A24", entry.is_due, object);
  entry = {.bytes = entry.bytes, .turn = ++last_turn};
}

std::vector<std::string> ReadQueue::DueObjects() const {
  return ObjectsInTurn(*this, /*are_due=*/true);
}

bool ProofLedger::HasDueObjects() const {
  const auto is_due = [](const auto& it) { return it.second.is_due; };
  return std::ranges::any_of(tables.entries, is_due) || std::ranges::any_of(pieces.entries, is_due);
}

LedgerFile::LedgerFile(const RecordFile& record, const std::string& url, std::uint64_t database_id)
    : files_(record.files),
      path_(JoinPath(record.directory, kLedgerName)),
      archive_(std::to_string(database_id) + " " + url) {
  current = Read().value_or(ProofLedger{});
}

Result<ProofLedger> LedgerFile::Read() const {
  FIRN_TRY_ASSIGN(const std::string bytes, ReadWholeFile(files_, path_));
  Decoder file(bytes);  // The rest of a longer ledger may follow the frame.
  FIRN_TRY(TakeMagic(file, kLedgerMagic));
  FIRN_TRY_ASSIGN(const std::string content, TakeFrame(file));
  Decoder in(content);
  if (in.String() != archive_) {
    return ProofLedger{};
  }
  ProofLedger ledger{.sampled_at = std::chrono::milliseconds(in.Varint()),
                     .collected_at = std::chrono::milliseconds(in.Varint()),
                     .collected_retention = std::chrono::seconds(in.Varint()),
                     .unlisted_manifest = in.Varint(),
                     .full_check = in.Varint()};
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    ledger.data_keys.emplace(in.String());
  }
  ledger.tables = TakeReadQueue(in);
  ledger.pieces = TakeReadQueue(in);
  FIRN_TRY(RequireDecoded(in));
  return ledger;
}

void LedgerFile::Store() const {
  std::string out;
  PutString(out, archive_);
  PutVarint(out, static_cast<std::uint64_t>(current.sampled_at.count()));
  PutVarint(out, static_cast<std::uint64_t>(current.collected_at.count()));
  PutVarint(out, static_cast<std::uint64_t>(current.collected_retention.count()));
  PutVarint(out, current.unlisted_manifest);
  PutVarint(out, current.full_check);
  PutVarint(out, current.data_keys.size());
  for (const std::string& id : current.data_keys) {
    PutString(out, id);
  }
  PutReadQueue(out, current.tables);
  PutReadQueue(out, current.pieces);
  if (const auto file = files_.OpenSlotted(path_);
      file && (*file)->Write(0, EncodeObject(kLedgerMagic, out))) {
    static_cast<void>((*file)->Sync());
  }
}

std::chrono::nanoseconds DueAfter(const Clock& clock, std::chrono::milliseconds done_at,
                                  std::chrono::milliseconds interval) {
  const std::chrono::milliseconds now = clock.UnixNow();
  const bool is_recent = done_at.count() > 0 && now - interval < done_at && done_at <= now;
  return is_recent ? clock.Now() + (done_at + interval - now) : clock.Now();
}

void OweFullCheck(ProofNotes& notes, std::uint64_t seed) {
  std::erase_if(notes.damaged, [](const auto& it) { return it.starts_with(kFullCheckPrefix); });
  notes.damaged.insert(std::string(kFullCheckPrefix) +
                       std::to_string(std::max<std::uint64_t>(seed, 1)));
}

std::uint64_t OwedFullCheck(const ProofNotes& notes) {
  std::uint64_t id = 0;
  const auto name = notes.damaged.lower_bound(std::string(kFullCheckPrefix));
  if (name != notes.damaged.end() && name->starts_with(kFullCheckPrefix)) {
    std::from_chars(name->data() + kFullCheckPrefix.size(), name->data() + name->size(), id);
  }
  return id;
}

}  // namespace firn
