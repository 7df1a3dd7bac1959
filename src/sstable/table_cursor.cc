// SPDX-License-Identifier: Apache-2.0
//
// The cursor's slow paths: crossing blocks, and blocks with multiple or invisible versions. In
// those, the cursor skips a key by searching for its upper bound, and finds the visible version by
// searching for (key, as_of), so many versions cost no more than few. Those searches are
// clamped to the direction of the move, because the order of a packed page is not checked.
#include "sstable/table_cursor.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "sstable/block_reader.h"
#include "sstable/dense_page.h"
#include "sstable/stored_value.h"

namespace firn {

using table_format::BlockExtent;

namespace {

// The hardware prefetcher handles the rest of a larger block. Anything more would be evicted from
// the CPU caches before use.
constexpr std::size_t kBytesExpectedMax = std::size_t{16} << 10;
// Most seeks are not followed by a scan, so prefetch only after about this much has been read.
constexpr std::size_t kBytesBeforeExpecting = 1536;
constexpr std::uint32_t kMissesBeforeReadahead = 2;
constexpr std::uint64_t kReadaheadBytesMin = std::uint64_t{16} << 10;
constexpr std::uint64_t kReadaheadBytesMax = std::uint64_t{256} << 10;
// Limits readahead memory, since concurrent scans each read ahead in many tables.
constexpr std::uint64_t kReadaheadShareOfCache = 512;
// A scan decodes more values of a page than a get.
constexpr unsigned kUsesPerVisit = 4;

}  // namespace

void Table::Cursor::Leave() {
  block_ = nullptr;
  simple_ = false;
  position_ = 0;
  key_position_ = kNowhere;
  holder_ = {};
  peeked_block_ = {};
}

// Makes block `number` current; the caller sets the position. On error, or if there is no such
// block, invalidates the cursor and returns false.
bool Table::Cursor::EnterBlock(std::uint32_t number, Move move) {
  if (!status_ && block_ != nullptr) [[unlikely]] {  // From decoding a page.
    read_early_ = {};  // It is the block of this seek, not of the next.
    Leave();
    return false;
  }
  status_ = {};
  if (number >= table_->index_.block_count()) {
    Leave();
    return false;
  }
  if (block_ == nullptr || number_ != number) {
    holder_ = {};  // Avoid holding two large values at once.
    auto fetched = Fetch(number, move);
    if (!fetched) {
      Leave();
      status_ = std::move(fetched).error();
      return false;
    }
    Hold(*std::move(fetched));
    decoded_position_ = kNowhere;
    number_ = number;
    if (is_packed_ && !packed_->ok()) [[unlikely]] {
      NoteMalformedPage();
      Leave();
      return false;
    }
    beyond_.Stop();
    values_until_prefetch_ = 0;
    if (move != Move::kSeek) {
      Expect(move, block_->count());
    }
    simple_ = !block_->multi_version() && block_->largest_sequence() <= as_of_;
    const std::string_view prefix = block_->prefix();
    key_.Reserve(prefix.size() + kHeadBytes, 0);
    prefix.copy(key_.data(), prefix.size());
  }
  position_ = 0;
  key_position_ = kNowhere;
  return true;
}

void Table::Cursor::Hold(BlockReference block) {
  holder_ = std::move(block);
  peeked_block_ = {};
  block_ = &holder_->block();
  is_page_ = holder_->is_page();
  is_packed_ = holder_->is_packed_page();
  if (is_packed_) {
    if (packed_ == nullptr) {
      packed_ = std::make_unique_for_overwrite<PackedPageReader>();
    }
    packed_->Open(holder_->packed_page(), *block_);
  }
}

void Table::Cursor::NoteMalformedPage() const {
  if (status_) {
    status_ = table_->reader_.At(table_->index_.extent(number_).offset, packed_->status().error());
  }
}

std::string_view Table::Cursor::DecodeValue(std::uint32_t position) const {
  if (is_packed_) {
    return Checked(packed_->Value(position, skips_values_));
  }
  if (values_ == nullptr) {
    values_ = std::make_unique_for_overwrite<char[]>(kPageValueBytesMax);
  }
  const std::span value(values_.get() + block_->ValueOffset(position),
                        BytesToDecode(*block_, position, skips_values_));
  if (position != decoded_position_) {
    if (Result<void> decoded = table_->DecodeValue(*block_, number_, position, value); !decoded) {
      status_ = std::move(decoded);
      return {};
    }
    decoded_position_ = position;
  }
  return {value.data(), value.size()};
}

std::optional<Entry> Table::Cursor::Peek(std::uint32_t steps, bool forward,
                                         std::string& key_buffer) const {
  const std::uint32_t position = forward ? position_ + steps : position_ - steps;  // May wrap.
  if (position >= block_->count()) {
    return std::nullopt;
  }
  if (is_packed_) {
    return PeekInPackedPage(position, key_buffer);
  }
  const Kind kind = block_->kind(position);
  return Entry{.key = block_->KeyAt(position, key_buffer),
               .sequence = block_->sequence(position),
               .kind = kind,
               .value = IsBlobReference(kind) ? ValueAt(position) : std::string_view()};
}

// The caller may hold several values at once, but packed_ keeps only the last one. Expanding the
// page costs less than the blob reads that follow.
std::optional<Entry> Table::Cursor::PeekInPackedPage(std::uint32_t position,
                                                     std::string& key_buffer) const {
  const Kind kind = block_->kind(position);
  if (!IsBlobReference(kind)) {
    key_buffer.assign(block_->prefix()).append(Checked(packed_->Suffix(position)));
    return Entry{key_buffer, block_->sequence(position), kind, {}};
  }
  if (!peeked_block_) {
    auto expanded = table_->reader_.ExpandPage(table_->index_.extent(number_), *holder_);
    if (!expanded) {
      status_ = std::move(expanded).error();
      return std::nullopt;
    }
    peeked_block_ = *std::move(expanded);
  }
  return peeked_block_->block().EntryAt(position, key_buffer);
}

bool Table::Cursor::EnterNextBlock() { return EnterBlock(number_ + 1, Move::kForward); }

bool Table::Cursor::EnterPreviousBlock() {
  if (!EnterBlock(number_ - 1, Move::kBackward)) {  // Block 0 wraps to an invalid number.
    return false;
  }
  position_ = block_->count() - 1;
  return true;
}

void Table::Cursor::MakeKey() const {
  const std::size_t prefix_bytes = block_->prefix().size();
  if (is_packed_) [[unlikely]] {
    const std::string_view suffix = Checked(packed_->Suffix(position_));
    key_bytes_ = prefix_bytes + suffix.size();
    key_.Reserve(key_bytes_, prefix_bytes);
    suffix.copy(key_.data() + prefix_bytes, suffix.size());
  } else {
    key_bytes_ = block_->KeyBytes(position_);
    key_.Reserve(key_bytes_ + kHeadBytes, prefix_bytes);
    block_->StoreSuffix(position_, key_.data() + prefix_bytes);
  }
  key_position_ = position_;
}

// Advances to the first visible entry. Must not start on an older version of a key already yielded.
void Table::Cursor::SettleForward() {
  while (block_ != nullptr) {
    if (position_ >= block_->count()) {
      EnterNextBlock();
    } else if (simple_ || block_->sequence(position_) <= as_of_) {
      return;
    } else {
      ++position_;
    }
  }
}

// Moves from a key's oldest version to its visible one, or to earlier keys if it has none.
void Table::Cursor::SettleBackward() {
  while (block_ != nullptr && !simple_) {
    passed_key_.assign(key());
    if (block_->sequence(position_) > as_of_) {
      StepBefore(passed_key_);
      continue;
    }
    position_ = std::min(LowerBound(passed_key_, as_of_), position_);
    if (position_ == 0) {
      EnterBlockOfVersion();
    }
    return;
  }
}

// The visible version of passed_key_ may be in an earlier block.
void Table::Cursor::EnterBlockOfVersion() {
  const std::uint32_t number = table_->index_.Find(passed_key_, as_of_);
  if (number >= number_ || !EnterBlock(number, Move::kBackward)) {
    return;
  }
  position_ = LowerBound(passed_key_, as_of_);
  if (position_ == block_->count()) {
    const std::uint64_t offset = table_->index_.extent(number).offset;
    Leave();
    status_ = table_->reader_.At(offset,
                                 {ErrorCode::kCorruption, "block does not match its index entry"});
  }
}

// Moves to the last entry before `key`, which must be the current key.
void Table::Cursor::StepBefore(std::string_view key) {
  do {
    const std::uint32_t first = std::min(LowerBound(key, kSequenceMax), position_);
    if (first > 0) {
      position_ = first - 1;
      return;
    }
  } while (EnterPreviousBlock() && this->key() == key);
}

void Table::Cursor::PrefetchBlock() {
  if (const void* cached = CachedAt(next_block_)) {
    CachedBlock::Prefetch(cached);
  } else if (next_block_ < table_->index_.block_count()) {
    RequestBlock();
  }
}

// Reads the block of the next seek if the page cache holds it, and otherwise requests it.
void Table::Cursor::RequestBlock() {
  const BlockExtent extent = table_->index_.extent(next_block_);
  if ((block_ != nullptr && number_ == next_block_) || window_.Holds(extent) ||
      MayHoldLargeValue(extent)) {
    return;
  }
  const BlockReader::Purpose purpose =
      table_->PurposeOf(extent, {fill_cache_, skips_values_, /*is_sequential=*/false});
  if (auto loaded = table_->reader_.Load(extent, OnMiss::kRequest, purpose)) {
    read_early_ = *std::move(loaded);  // The seek reports errors.
  }
}

// Returns the block that the seek starts in, which FindBlock may have found already.
std::uint32_t Table::Cursor::TakeBlockOf(const SeekTarget& target) {
  if (next_block_ == kNowhere) {
    PrefetchIndex(target);
    FindBlock(target);
    CachedBlock::Prefetch(CachedAt(next_block_));
  }
  return std::exchange(next_block_, kNowhere);
}

void Table::Cursor::SeekToFirst() {
  if (EnterBlock(TakeBlockOf({SeekTarget::kFirst}), Move::kSeek)) {
    SettleForward();
  }
}

void Table::Cursor::SeekToLast() {
  if (EnterBlock(TakeBlockOf({SeekTarget::kLast}), Move::kSeek)) {
    position_ = block_->count() - 1;
    SettleBackward();
  }
}

void Table::Cursor::Seek(std::string_view key) {
  if (EnterBlock(TakeBlockOf({SeekTarget::kAtOrAfter, key}), Move::kSeek)) {
    values_until_prefetch_ = 1 + kBytesBeforeExpecting * block_->count() / holder_->memory_bytes();
    position_ = LowerBound(key, as_of_);
    SettleForward();
  }
}

void Table::Cursor::SeekForPrev(std::string_view key) {
  if (!EnterBlock(TakeBlockOf({SeekTarget::kAtOrBefore, key}), Move::kSeek)) {
    return;
  }
  const std::uint32_t above = UpperBound(key);
  if (above > 0) {
    position_ = above - 1;
  } else {
    EnterPreviousBlock();
  }
  SettleBackward();
}

void Table::Cursor::NextSlowly() {
  if (!block_->multi_version()) {
    ++position_;
    SettleForward();
    return;
  }
  passed_key_.assign(key());
  position_ = std::max(UpperBound(passed_key_), position_ + 1);
  while (position_ == block_->count() && EnterNextBlock()) {
    position_ = UpperBound(passed_key_);
  }
  SettleForward();
}

void Table::Cursor::PrevSlowly() {
  if (block_->multi_version()) {
    passed_key_.assign(key());
    StepBefore(passed_key_);
  } else if (position_ > 0) {
    --position_;
  } else {
    EnterPreviousBlock();
  }
  SettleBackward();
}

// Returns the block's address if it is cached. The pointer may dangle at any time.
const void* Table::Cursor::CachedAt(std::uint32_t number) const {
  return number < table_->index_.block_count() ? table_->slots_[number].address() : nullptr;
}

// Prefetches the next cached block, assumed to be of similar size, spread over `values` reads. This
// helps even if it is adjacent in memory, since hardware prefetching stops at page boundaries.
void Table::Cursor::Expect(Move move, std::size_t values) const {
  const bool forward = move == Move::kForward;
  const void* next = CachedAt(forward ? number_ + 1 : number_ - 1);
  if (next == nullptr) {
    return;
  }
  CachedBlock::Prefetch(next);
  beyond_.Start(next, std::min(holder_->memory_bytes(), kBytesExpectedMax), values,
                forward ? PiecewisePrefetch::From::kFront : PiecewisePrefetch::From::kBack);
}

Result<BlockReference> Table::Cursor::Fetch(std::uint32_t number, Move move) {
  value_is_deferred_ = false;
  BlockSlot& slot = table_->slots_[number];
  TableCounters& counters = table_->cache_->counters();
  if (auto cached = BlockCache::Pin(slot)) {
    counters.Add(TableCounter::kCacheHits);
    if (move == Move::kSeek) {
      cached->MarkUsed();
      read_early_ = {};  // Another thread may have cached the block since.
    }
    if (cached->is_page() && fill_cache_) {
      cached->MarkUsed(kUsesPerVisit);
      if (table_->TakePromotion(number, *cached, skips_values_)) {
        return table_->Promote(number, *cached);
      }
    }
    return cached;
  }
  counters.Add(TableCounter::kCacheMisses);
  if (move == Move::kSeek) {
    misses_in_a_row_ = 0;
    readahead_bytes_ = 0;
  }
  const BlockExtent extent = table_->index_.extent(number);
  if (leaves_values_out_ && MayHoldLargeValue(extent)) {
    FIRN_TRY_ASSIGN(BlockWithoutValue loaded, LoadWithoutValue(table_->reader_, extent));
    value_is_deferred_ = !loaded.has_value;
    return std::move(loaded.block);
  }
  return Load(number, move);
}

void Table::Cursor::LoadValue() {
  holder_ = {};
  value_is_deferred_ = false;
  auto loaded = Load(number_, Move::kForward);
  if (!loaded) {
    Leave();
    status_ = std::move(loaded).error();
    return;
  }
  Hold(*std::move(loaded));
}

Result<BlockReference> Table::Cursor::Load(std::uint32_t number, Move move) {
  const BlockExtent extent = table_->index_.extent(number);
  const BlockReader& reader = table_->reader_;
  if (++misses_in_a_row_ > kMissesBeforeReadahead && !window_.Holds(extent) &&
      extent.stored_bytes <= kReadaheadBytesMax) {
    FIRN_TRY(ReadAhead(number, move));
  }
  BlockReference loaded = std::exchange(read_early_, {});
  if (!loaded) {
    const BlockReader::Purpose purpose =
        table_->PurposeOf(extent, {fill_cache_, skips_values_, move != Move::kSeek});
    FIRN_TRY_ASSIGN(loaded, window_.Holds(extent)
                                ? reader.Unpack(extent, window_.Stored(extent), purpose)
                                : reader.Load(extent, OnMiss::kWait, purpose));
  }
  if (!fill_cache_) {
    return loaded;
  }
  return table_->Offer(number, std::move(loaded),
                       move == Move::kSeek ? BlockCache::kWarm : BlockCache::kCold);
}

// Fills the window with block `number` and those that follow in the direction of the move.
Result<void> Table::Cursor::ReadAhead(std::uint32_t number, Move move) {
  const std::uint64_t bytes_max = std::clamp<std::uint64_t>(
      table_->cache_->capacity() / kReadaheadShareOfCache, kReadaheadBytesMin, kReadaheadBytesMax);
  readahead_bytes_ = std::clamp(readahead_bytes_ * 2, kReadaheadBytesMin, bytes_max);
  const TableIndex& index = table_->index_;
  std::uint64_t begin = index.extent(number).offset;
  std::uint64_t end = index.extent(number).end();
  auto fits = [&](const BlockExtent& extent) {
    return std::max(end, extent.end()) - std::min(begin, extent.offset) <= readahead_bytes_;
  };
  if (move == Move::kForward) {
    while (++number < index.block_count() && fits(index.extent(number))) {
      end = index.extent(number).end();
    }
  } else {
    while (number-- > 0 && fits(index.extent(number))) {
      begin = index.extent(number).offset;
    }
  }
  FIRN_TRY(window_.Fill(table_->reader_, begin, end));
  if (readahead_bytes_ == bytes_max) {  // A long scan is likely to continue.
    if (move == Move::kForward) {
      table_->reader_.WillRead(end, readahead_bytes_);
    } else if (const std::uint64_t bytes = std::min(begin, readahead_bytes_); bytes > 0) {
      table_->reader_.WillRead(begin - bytes, bytes);
    }
  }
  return {};
}

}  // namespace firn
