// SPDX-License-Identifier: Apache-2.0
#include "db/repair/scrubber.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "db/directory/directory.h"
#include "db/directory/read_only_file_system.h"
#include "db/tree/lanes.h"

namespace firn {
namespace {

constexpr std::chrono::milliseconds kScrubTick{100};
// A step reads what the rate allows in one tick, within these bounds.
constexpr std::uint64_t kScrubStepBytesMin = 4 << 10;
constexpr std::uint64_t kScrubStepBytesMax = 256 << 10;
constexpr std::chrono::milliseconds kScrubPauseMax = std::chrono::days(3653);

constexpr SlotFormat kScrubFormat{
    .name = kScrubFileName, .magic = "FIRNSCRB", .version = 1, .field_bytes = 4 * 8};

class UncachedFiles final : public ReadOnlyFileSystem {
 public:
  using ReadOnlyFileSystem::ReadOnlyFileSystem;
  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override {
    return base().OpenUncached(path);
  }
};

double BytesIn(std::chrono::duration<double> time, std::uint64_t bytes_per_second) {
  return time.count() * static_cast<double>(bytes_per_second);
}

// Returns the live table with the smallest number in [first, end), or null.
std::shared_ptr<const TableFile> FirstTableIn(const Version& version, TableNumber first,
                                              TableNumber end) {
  std::shared_ptr<const TableFile> found;
  for (const auto& table : version.AllFiles()) {
    if (const TableNumber number = table->meta().name.number; first <= number && number < end) {
      found = table;
      end = number;
    }
  }
  return found;
}

}  // namespace

Result<void> Scrubber::Configure(const ScrubOptions& options) {
  if (options.pause.count() < 0 || options.pause > kScrubPauseMax) {
    return Error{ErrorCode::kInvalidArgument, "scrub option pause is " +
                                                  std::to_string(options.pause.count()) +
                                                  " ms, must be between 0 and ten years"};
  }
  MutexLock lock(mutex_);
  options_ = options;
  if (options.bytes_per_second > 0) {
    FIRN_TRY(setup_.scheduler().Start(std::array{kScrubLane}));
    task_.Start(kScrubTick);
    task_.Schedule();
  }
  return {};
}

// Takes one step, and schedules the next while the rate allows it. At most one pass ends per tick.
// Returns when it is next due.
std::chrono::nanoseconds Scrubber::Run() {
  ScrubOptions options;
  {
    MutexLock lock(mutex_);
    options = options_;
  }
  if (!credited_at_) {
    LoadPosition();
  }
  AddCredit(options.bytes_per_second);
  if (options.bytes_per_second == 0) {
    return Alarm::kNever;
  }
  if (IsPausing(options.pause)) {
    return *pausing_since_ + options.pause;
  }
  if (credit_bytes_ <= 0) {
    return setup_.Now();
  }
  const std::uint64_t step_bytes =
      std::clamp<std::uint64_t>(options.bytes_per_second / (std::chrono::seconds(1) / kScrubTick),
                                kScrubStepBytesMin, kScrubStepBytesMax);
  if (position_.end.value == 0 ? StartPass() : ContinuePass(step_bytes)) {
    SavePosition();
    if (position_.end.value != 0) {
      task_.Schedule();
    }
  }
  return setup_.Now();
}

// Unused credit expires, so that neither a pause nor a slow disk is followed by a burst.
void Scrubber::AddCredit(std::uint64_t bytes_per_second) {
  const auto now = setup_.Now();
  credit_bytes_ = std::min(
      credit_bytes_ + BytesIn(now - credited_at_.value_or(now - kScrubTick), bytes_per_second),
      BytesIn(kScrubTick, bytes_per_second));
  credited_at_ = now;
}

bool Scrubber::IsPausing(std::chrono::milliseconds pause) const {
  return position_.end.value == 0 && pausing_since_ && setup_.Now() - *pausing_since_ < pause;
}

bool Scrubber::StartPass() {
  UncachedFiles files(setup_.environment.files);
  const Result<std::uint64_t> bytes = tree_.VerifyManifest(files);
  Charge(bytes ? *bytes : 0);
  if (!IsSettled(bytes ? Result<void>() : bytes.error())) {
    return false;
  }
  if (!bytes && IndicatesDamage(bytes.error())) {
    tree_.damage().NoteOther(bytes.error());
  }
  TableNumber last;
  tree_.version()->ForEachFile(
      [&last](int, const TableMeta& table) { last = std::max(last, table.name.number); });
  position_.end = last.Next();
  return true;
}

bool Scrubber::ContinuePass(std::uint64_t step_bytes) {
  const std::shared_ptr<const TableFile> table =
      FirstTableIn(*tree_.version(), position_.table, position_.end);
  if (table == nullptr) {
    MoveTo({});
    position_ = {.table = {}, .end = {}, .last_pass_end = setup_.WallNow()};
    pausing_since_ = setup_.Now();
    passes_.fetch_add(1, std::memory_order_relaxed);
    return true;
  }
  const TableNumber number = table->meta().name.number;
  if (table->place() == TablePlace::kCold) {
    MoveTo(number.Next());
    return true;
  }
  if (number != position_.table) {
    MoveTo(number);
  }
  const Result<void> checked = CheckPiece(table->meta(), step_bytes);
  if (!IsSettled(checked)) {
    blocks_.reset();  // The next attempt starts at the block that holds the position.
    return false;
  }
  if (!checked && IndicatesDamage(checked.error())) {
    table->NoteDamage(checked.error());
  }
  if (!checked || blocks_->remaining_bytes() == 0) {
    MoveTo(number.Next());
  } else {
    position_.offset = std::max(position_.offset, blocks_->offset());
  }
  return true;
}

// Whether the outcome stands. Damage must show twice, and a lack of descriptors or memory passes.
bool Scrubber::IsSettled(const Result<void>& checked) {
  if (checked) {
    // A repeated attempt starts before the failure, so it may succeed for several steps.
    has_failed_ = has_failed_ && blocks_ && blocks_->offset() <= position_.offset;
    return true;
  }
  if (!IndicatesDamage(checked.error())) {
    return checked.error().code == ErrorCode::kUnsupported;
  }
  has_failed_ = !has_failed_;
  return !has_failed_;
}

Result<void> Scrubber::CheckPiece(const TableMeta& table, std::uint64_t step_bytes) {
  UncachedFiles files(setup_.environment.files);
  const std::string path = tree_.PathOf(table.name);
  if (!blocks_) {
    FIRN_TRY_ASSIGN(TableSections sections, ReadTableSections(files, path, cache_));
    const table_format::Description& description = sections.source->description;
    FIRN_TRY(CheckIdentity(table, description.creation, description.properties));
    Charge(sections.tail.size());
    FIRN_TRY(sections.source->dictionary_check);
    blocks_.emplace(std::move(sections), position_.offset);
  }
  FIRN_TRY_ASSIGN(const auto file, files.OpenReadable(path));
  std::string piece(std::min(step_bytes, blocks_->remaining_bytes()), '\0');
  FIRN_TRY_ASSIGN(const std::size_t got, file->Read(blocks_->offset(), piece));
  // Rereading the start of a block is free, or short runs would never get through a large one.
  if (blocks_->offset() + got > position_.offset || got == 0) {
    Charge(got);
  }
  if (got < piece.size()) {
    return Error{
        ErrorCode::kCorruption,
        path + ": truncated to " + std::to_string(blocks_->offset() + got) + " bytes or less"};
  }
  return blocks_->Add(piece);
}

void Scrubber::MoveTo(TableNumber table) {
  position_.table = table;
  position_.offset = 0;
  blocks_.reset();
  has_failed_ = false;
}

// A small read costs the disk as much as a page.
void Scrubber::Charge(std::uint64_t bytes) {
  bytes_read_.fetch_add(bytes, std::memory_order_relaxed);
  credit_bytes_ -= static_cast<double>(std::max(bytes, kScrubStepBytesMin));
}

// Without a valid file, or if the clock has stepped back, a pass starts at once.
void Scrubber::LoadPosition() {
  const std::string bytes =
      ReadWholeFile(setup_.files(), JoinPath(setup_.directory, kScrubFileName)).value_or("");
  const std::optional<Slot> slot = DecodeSlot(kScrubFormat, bytes, 0).value_or(std::nullopt);
  if (!slot) {
    return;
  }
  Decoder fields(slot->fields);
  position_.table = {fields.Little<std::uint64_t>()};
  position_.offset = fields.Little<std::uint64_t>();
  position_.end = {fields.Little<std::uint64_t>()};
  position_.last_pass_end = UnixTime(fields.Little<std::uint64_t>());
  const UnixTime now = setup_.WallNow();
  if (now - kScrubPauseMax < position_.last_pass_end && position_.last_pass_end <= now) {
    pausing_since_ = setup_.Now() - (now - position_.last_pass_end);
  }
}

// Neither synced nor checked: losing the position only repeats work.
void Scrubber::SavePosition() const {
  std::string fields;
  PutLittle(fields, position_.table.value);
  PutLittle(fields, position_.offset);
  PutLittle(fields, position_.end.value);
  PutLittle(fields, static_cast<std::uint64_t>(position_.last_pass_end.count()));
  if (const auto file = setup_.files().OpenSlotted(JoinPath(setup_.directory, kScrubFileName))) {
    static_cast<void>((*file)->Write(0, EncodeSlot(kScrubFormat, 0, fields, 0)));
  }
}

}  // namespace firn
