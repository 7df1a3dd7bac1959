// SPDX-License-Identifier: Apache-2.0
//
// Decoding copies 32 bytes for every phrase, whatever its length. So each Merge leaves that many
// unused bytes after its texts, and no reader touches what a later one writes. The memory is mapped
// for the worst case, and takes only the pages that are written.
#include "sstable/phrase_table.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <memory>

#include "base/coding.h"
#include "sstable/block_memory.h"

namespace firn {

std::string PhraseList::Encode() const {
  std::string bytes;
  PutLittle(bytes, id);
  PutString(bytes, lengths);
  return bytes.append(texts);
}

Result<PhraseList> PhraseList::Parse(std::string_view bytes) {
  Decoder in(bytes);
  PhraseList list{.id = in.Little<std::uint64_t>(),
                  .lengths = std::string(in.String()),
                  .texts = std::string(in.rest())};
  std::size_t total = 0;
  std::size_t longest = 0;
  for (const char length : list.lengths) {
    total += static_cast<std::uint8_t>(length);
    longest = std::max<std::size_t>(longest, static_cast<std::uint8_t>(length));
  }
  if (!in.ok() || list.id == 0 || list.lengths.size() > kPhraseCodesMax - kFirstPhraseCode ||
      longest > kPhraseBytesMax || total != list.texts.size()) {
    return Error{ErrorCode::kCorruption, "malformed phrase table"};
  }
  return list;
}

PhraseTable::PhraseTable(const PhraseList& phrases)
    : id_(phrases.id),
      code_count_(phrases.code_count()),
      entries_(
          static_cast<std::atomic<std::uint32_t>*>(block_memory::AllocateSparse(MappedBytes()))),
      texts_(reinterpret_cast<char*>(entries_) + EntryBytes()) {
  std::uninitialized_value_construct_n(entries_, code_count_ + 1);
  for (std::uint32_t byte = 0; byte < kFirstPhraseCode; ++byte) {
    texts_[byte] = static_cast<char>(byte);
    entries_[byte].store(byte << kLengthBits | 1, std::memory_order_relaxed);
  }
  text_bytes_ = kFirstPhraseCode + kPhraseBytesMax;
  Merge(phrases);
}

PhraseTable::~PhraseTable() { block_memory::FreeSparse(entries_, MappedBytes()); }

std::size_t PhraseTable::MappedBytes() const {
  return EntryBytes() + code_count_ * 2 * kPhraseBytesMax;
}

bool PhraseTable::Merge(const PhraseList& phrases) {
  if (phrases.id != id_ || phrases.code_count() != code_count_) {
    return false;
  }
  MutexLock lock(mutex_);
  std::vector<std::pair<std::uint32_t, std::uint32_t>> added;  // Codes and their entries.
  std::uint32_t end = text_bytes_.load(std::memory_order_relaxed);
  std::string_view rest = phrases.texts;
  for (std::uint32_t code = kFirstPhraseCode; code < code_count_; ++code) {
    const auto length = static_cast<std::uint8_t>(phrases.lengths[code - kFirstPhraseCode]);
    const std::string_view text = rest.substr(0, length);
    const std::string_view known = TextOf(code);
    rest.remove_prefix(length);
    if (length > 0 && known.empty()) {
      added.emplace_back(code, end << kLengthBits | length);
      end += static_cast<std::uint32_t>(text.copy(texts_ + end, length));
    } else if (length > 0 && text != known) {
      return false;
    }
  }
  for (const auto& [code, entry] : added) {
    entries_[code].store(entry, std::memory_order_release);
  }
  text_bytes_.store(added.empty() ? end : end + kPhraseBytesMax, std::memory_order_relaxed);
  return true;
}

PhraseList PhraseTable::Only(const PhraseSet& used) const {
  PhraseList list{.id = id_, .lengths = {}, .texts = {}};
  for (std::uint32_t code = kFirstPhraseCode; code < code_count_; ++code) {
    list.Add(used[code] ? TextOf(code) : std::string_view());
  }
  return list;
}

std::size_t PhraseTable::Decode(std::span<const PhraseCode> codes, std::span<char> out) const {
  const std::atomic<std::uint32_t>* const entries = entries_;
  const char* const texts = texts_;
  const std::uint32_t unknown = code_count_;
  const PhraseCode* code = codes.data();
  const PhraseCode* const last = code + codes.size();
  // Decodes while `to` is below `limit`, and returns it.
  const auto decode = [&](char* to, const char* limit) {
    for (; code < last && to < limit; ++code) {
      const std::uint32_t entry =
          entries[std::min<std::uint32_t>(*code, unknown)].load(std::memory_order_relaxed);
      std::memcpy(to, texts + (entry >> kLengthBits), kPhraseBytesMax);
      to += entry & kLengthMask;
    }
    return to;
  };
  const std::size_t direct = out.size() - std::min(out.size(), kPhraseBytesMax);
  const auto done = static_cast<std::size_t>(decode(out.data(), out.data() + direct) - out.data());
  if (code == last) {
    return done;
  }
  std::array<char, 2 * kPhraseBytesMax> tail;  // Keeps the wide copies within `out`.
  const std::size_t room = out.size() - done;
  const auto rest = static_cast<std::size_t>(decode(tail.data(), tail.data() + room) - tail.data());
  if (code < last || rest > room) {
    return SIZE_MAX;
  }
  std::memcpy(out.data() + done, tail.data(), rest);
  return done + rest;
}

}  // namespace firn
