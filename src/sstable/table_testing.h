// SPDX-License-Identifier: Apache-2.0
//
// Helpers for table tests: random entries, in-memory tables, and expected results from a plain
// search of the entry list.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "env/testing/memory_file_system.h"
#include "format/entry.h"
#include "sstable/damaged_table.h"
#include "sstable/phrase_parser.h"
#include "sstable/phrase_trainer.h"
#include "sstable/table.h"
#include "sstable/table_writer.h"

namespace firn::table_testing {

struct OwnedEntry {
  std::string key;
  std::uint64_t sequence = 0;
  Kind kind = Kind::kPut;
  std::string value;

  Entry view() const { return {key, {sequence}, kind, value}; }
  friend bool operator==(const OwnedEntry&, const OwnedEntry&) = default;
};
using Entries = std::vector<OwnedEntry>;

struct Shape {
  std::size_t count = 500;
  std::size_t key_bytes_min = 1;
  std::size_t key_bytes_max = 20;
  std::size_t alphabet = 4;  // Includes zero. Small alphabets give many shared prefixes and heads.
  std::string prefix = {};
  std::size_t value_bytes_max = 40;
  std::size_t huge_one_in = 0;  // 0: no value is larger than a block.
  std::size_t versions_max = 1;
  std::size_t tombstone_one_in = 10;
  bool sequences_all_zero = false;
  bool has_records = false;  // Values resemble each other.
};

// Has exactly the promised slack, so that a sanitizer sees a read beyond it.
class WithSlack {
 public:
  explicit WithSlack(std::string_view bytes, std::size_t slack = block_format::kSlackBytes)
      : size_(bytes.size()), room_(size_ + slack, '\xff') {
    bytes.copy(room_.data(), size_);
  }
  std::string_view view() const { return {room_.data(), size_}; }

 private:
  std::size_t size_;
  std::vector<char> room_;
};

inline std::string RandomBytes(Random& random, std::size_t length, std::size_t alphabet) {
  std::string bytes(length, '\0');
  for (char& byte : bytes) {
    const std::uint64_t drawn = random.Below(alphabet);
    byte = static_cast<char>(drawn == alphabet - 1 && alphabet > 2 ? 255 : drawn);
  }
  return bytes;
}

// The first `length` bytes of a list of JSON objects, which differ in a few fields.
inline std::string RandomRecord(Random& random, std::size_t length) {
  constexpr std::array kNames = {"frontend", "scheduler", "billing", "cache", "search", "gateway"};
  constexpr std::array kPhases = {"Running", "Pending", "Succeeded"};
  std::string record;
  while (record.size() < length) {
    record.append(R"({"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":")")
        .append(kNames[random.Below(kNames.size())])
        .append(R"(","uid":)")
        .append(std::to_string(random.Below(10'000)))
        .append(R"(},"spec":{"restartPolicy":"Always","imagePullPolicy":"IfNotPresent"},"phase":")")
        .append(kPhases[random.Below(kPhases.size())])
        .append("\"}");
  }
  record.resize(length);
  return record;
}

inline std::string RandomValue(Random& random, const Shape& shape) {
  const bool huge = shape.huge_one_in != 0 && random.OneIn(shape.huge_one_in);
  const std::size_t alphabet = random.OneIn(2) ? 256 : 3;
  const std::size_t length =
      huge ? 2000 + random.Below(20'000) : random.Below(shape.value_bytes_max + 1);
  return shape.has_records ? RandomRecord(random, length) : RandomBytes(random, length, alphabet);
}

// Returns sorted entries. Sequences are unique within each key.
inline Entries RandomEntries(Random& random, const Shape& shape) {
  std::map<std::string, std::size_t> keys;
  for (std::size_t i = 0; i < shape.count; ++i) {
    const std::size_t span = shape.key_bytes_max - shape.key_bytes_min + 1;
    const std::size_t length = shape.key_bytes_min + random.Below(span);
    keys[shape.prefix + RandomBytes(random, length, shape.alphabet)] =
        1 + random.Below(shape.versions_max);
  }
  Entries entries;
  for (const auto& [key, versions] : keys) {
    std::vector<std::uint64_t> sequences;
    sequences.reserve(versions);
    for (std::size_t i = 0; i < versions; ++i) {
      sequences.push_back(shape.sequences_all_zero ? 0 : 1 + random.Below(1000));
    }
    std::sort(sequences.rbegin(), sequences.rend());
    sequences.erase(std::unique(sequences.begin(), sequences.end()), sequences.end());
    for (const std::uint64_t sequence : sequences) {
      OwnedEntry entry{.key = key, .sequence = sequence, .kind = Kind::kPut, .value = {}};
      if (shape.tombstone_one_in != 0 && random.OneIn(shape.tombstone_one_in)) {
        entry.kind = Kind::kDelete;
      } else {
        entry.value = RandomValue(random, shape);
      }
      entries.push_back(std::move(entry));
    }
  }
  return entries;
}

// Puts of records that have about `value_bytes` each.
inline Entries Records(Random& random, std::size_t count, std::size_t value_bytes = 400) {
  Entries entries;
  for (std::size_t i = 0; i < count; ++i) {
    entries.push_back({"key" + std::to_string(100'000 + i), 1, Kind::kPut,
                       RandomRecord(random, value_bytes + random.Below(8))});
  }
  return entries;
}

// Small records, with keys of text and values of digits. They sort before those of Records.
inline Entries IndexEntries(Random& random, std::size_t count) {
  constexpr std::array kCities = {"amsterdam/", "oslo/", "rio-de-janeiro/", "vienna/"};
  Entries entries;
  for (std::size_t i = 0; i < count; ++i) {
    std::string key = "flights/";
    for (int stop = 0; stop < 4; ++stop) {
      key += kCities[random.Below(kCities.size())];
    }
    entries.push_back({key + std::to_string(i), 1, Kind::kPut,
                       std::to_string(1'000'000'000 + random.Below(1000))});
  }
  std::ranges::sort(entries, {}, &OwnedEntry::key);
  return entries;
}

// The expected result of Find: the newest version at or below `as_of`.
inline std::optional<OwnedEntry> Expected(const Entries& entries, std::string_view key,
                                          std::uint64_t as_of) {
  auto at = std::partition_point(entries.begin(), entries.end(), [&](const OwnedEntry& entry) {
    return entry.key < key || (entry.key == key && entry.sequence > as_of);
  });
  return at != entries.end() && at->key == key ? std::optional(*at) : std::nullopt;
}

// Returns all entries visible at `as_of`, in key order.
inline Entries Visible(const Entries& entries, std::uint64_t as_of) {
  Entries visible;
  for (const OwnedEntry& entry : entries) {
    if (entry.sequence <= as_of && (visible.empty() || visible.back().key != entry.key)) {
      visible.push_back(entry);
    }
  }
  return visible;
}

struct Making {
  std::string path = "/t.sst";
  std::uint64_t table_id = 0x1122334455667788;
  std::size_t block_bytes = 1024;
  unsigned bloom_bits_per_key = 10;
  Compression compression = Compression::kNone;
  DenseOptions dense{};  // If it has time for kDense but no phrases, the entries train them.
};

// As in a compaction that has time. Zstd trains its dictionary on 32 KiB.
inline Making Dense(Compression compression, Making making = {}) {
  making.compression = compression;
  making.dense.has_time = [] { return true; };
  making.dense.zstd_sample_bytes = 32 << 10;
  return making;
}

// Writes packed pages, and trains no phrases.
inline Making Packed(Making making = {}) {
  making.dense.may_pack = true;
  return Dense(Compression::kDense, making);
}

inline TrainingText SampleOf(const Entries& entries) {
  TrainingText sample;
  for (const OwnedEntry& entry : entries) {
    sample.Add(entry.value);
  }
  return sample;
}

inline std::shared_ptr<const PhraseParser> TrainedOn(const Entries& entries) {
  return std::make_shared<const PhraseParser>(TrainPhrases(SampleOf(entries), {}).value());
}

// The codes count from kFirstPhraseCode. An empty phrase is absent.
inline PhraseList ListOf(const std::vector<std::string>& phrases, std::uint64_t id = 1) {
  PhraseList list{.id = id, .lengths = {}, .texts = {}};
  for (const std::string& phrase : phrases) {
    list.Add(phrase);
  }
  return list;
}

inline std::shared_ptr<const PhraseParser> ParserOf(const PhraseList& phrases) {
  return std::make_shared<const PhraseParser>(std::make_shared<const PhraseTable>(phrases));
}

inline TableProperties WriteTable(FileSystem& files, const Entries& entries,
                                  const Making& making = {}) {
  auto writer = TableWriter::Create({.files = files,
                                     .path = making.path,
                                     .table_id = making.table_id,
                                     .creation = 7,
                                     .block_bytes = making.block_bytes,
                                     .bloom_bits_per_key = making.bloom_bits_per_key,
                                     .compression = making.compression})
                    .value();
  DenseOptions dense = making.dense;
  if (making.compression == Compression::kDense && dense.has_time && dense.phrases == nullptr &&
      !dense.may_pack) {
    dense.phrases = TrainedOn(entries);
  }
  writer->SetDense(std::move(dense));
  for (const OwnedEntry& entry : entries) {
    writer->Add(entry.view()).value();
  }
  return writer->Finish().value();
}

// The number of data blocks by their codec.
inline std::map<Codec, std::size_t> CodecsOf(FileSystem& files, const std::string& path) {
  const TableSections sections =
      ReadTableSections(files, path, std::make_shared<BlockCache>(0)).value();
  const std::string file = ReadWholeFile(files, path).value();
  std::map<Codec, std::size_t> codecs;
  for (std::uint32_t i = 0; i < sections.index.block_count(); ++i) {
    ++codecs[static_cast<Codec>(
        file[sections.index.extent(i).end() - table_format::kTrailerBytes])];
  }
  return codecs;
}

// Returns an empty cache. A crowded one has evicted a block, so it keeps dense pages as they are
// stored, until a table is closed.
inline std::shared_ptr<BlockCache> MakeCache(std::size_t bytes, bool is_crowded) {
  auto cache = std::make_shared<BlockCache>(bytes);
  if (is_crowded) {
    BlockSlot slot;
    cache->Insert(slot, BlockReference(CachedBlock::Make(1)), BlockCache::kCold);
    FIRN_CHECK(cache->Reserve(bytes));
    cache->Unreserve(bytes);
    FIRN_CHECK(!cache->HasSpareRoom(0));
  }
  return cache;
}

// Reads what a repair would keep.
inline Entries Salvage(DamagedTable& table) {
  Entries read;
  for (table.StartScan().value(); table.valid(); table.Next().value()) {
    const Entry& entry = table.entry();
    read.push_back(
        {std::string(entry.key), entry.sequence.value, entry.kind, std::string(entry.value)});
  }
  return read;
}

class Owner : public ReadOwner {};

// One point read with its own ReadContext.
class Reading {
 public:
  Reading() { read_context_.SetOwner(owner_.get()); }
  template <typename AnyTable>
  Result<std::optional<OwnedEntry>> Find(const AnyTable& table, std::string_view key,
                                         std::uint64_t as_of = kSequenceMax.value) {
    auto found = table.Find(Lookup(key, {as_of}), read_context_, trace_);
    if (!found) {
      return std::move(found).error();
    }
    if (!found->has_value()) {
      return std::optional<OwnedEntry>();
    }
    const KeyState& state = **found;
    return std::optional(
        OwnedEntry{std::string(key), state.sequence.value, state.kind, std::string(state.value)});
  }
  ReadContext& read_context() { return read_context_; }
  const TableReadTrace& trace() const { return trace_; }

 private:
  std::shared_ptr<Owner> owner_ = std::make_shared<Owner>();
  ReadContext read_context_;
  TableReadTrace trace_;
};

inline std::string ReadFile(FileSystem& files, const std::string& path) {
  return ReadWholeFile(files, path).value();
}

}  // namespace firn::table_testing
