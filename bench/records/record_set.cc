// SPDX-License-Identifier: Apache-2.0
#include "record_set.h"

#include <algorithm>
#include <cstring>
#include <set>
#include <stdexcept>

#include "base/hash.h"
#include "keys.h"
#include "system.h"

namespace firn::bench {
namespace {

std::vector<Record> ParseRecords(std::string_view rest, const std::string& path) {
  const auto take = [&](std::size_t bytes) {
    if (bytes > rest.size()) {
      throw std::runtime_error(path + " is missing or truncated; make it with datasets.py");
    }
    const std::string_view taken = rest.substr(0, bytes);
    rest.remove_prefix(bytes);
    return taken;
  };
  const auto take_field = [&] {
    std::uint32_t length = 0;
    std::memcpy(&length, take(sizeof length).data(), sizeof length);
    return take(length);
  };
  std::vector<Record> records;
  do {
    const std::string_view key = take_field();
    const std::string_view value = take_field();
    records.push_back({std::string(key), value, Hash64(value)});
  } while (!rest.empty());
  return records;
}

bool RepeatsKeys(const std::vector<Record>& records) {
  std::set<std::string_view> keys;
  return !std::ranges::all_of(records, [&](const Record& r) { return keys.insert(r.key).second; });
}

}  // namespace

RecordSet::RecordSet(const std::string& path, double bytes_min) : file_(ReadFile(path)) {
  const std::vector<Record> originals = ParseRecords(file_, path);
  Require(originals.size() >= 2, path + " needs a record for each of two threads");
  const bool is_history = RepeatsKeys(originals);
  for (int copy = 0; copy == 0 || static_cast<double>(bytes_) < bytes_min; ++copy) {
    const std::string prefix = bytes_min > 0 ? std::to_string(100 + copy) + "/" : "";
    for (const Record& original : originals) {
      Record& record = records_.emplace_back(original);
      record.key = prefix + original.key;
      if (is_history) {
        record.key.append(" ").append(std::to_string(100'000'000 + size()));
      }
      bytes_ += record.key.size() + record.value.size();
      blob_bytes_ += record.value.size() >= 4096 ? record.value.size() : 0;
    }
  }
  std::ranges::sort(records_, {}, &Record::key);
  load_order_ = Shuffled(size(), 7);
  if (is_history) {
    std::ranges::sort(load_order_, {}, [&](std::uint32_t i) { return records_[i].value.data(); });
  }
}

std::vector<std::uint32_t> Shuffled(std::size_t count, std::uint64_t seed) {
  KeySequence sequence({.order = KeyOrder::kShuffled, .entries = count, .seed = seed});
  std::vector<std::uint32_t> numbers(count);
  std::ranges::generate(numbers, [&] { return static_cast<std::uint32_t>(sequence.Next()); });
  return numbers;
}

}  // namespace firn::bench
