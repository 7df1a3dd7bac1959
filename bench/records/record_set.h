// SPDX-License-Identifier: Apache-2.0
//
// A set of real records in memory. datasets.py describes the file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace firn::bench {

struct Record {
  std::string key;
  std::string_view value;
  std::uint64_t value_hash;
};

class RecordSet {
 public:
  // Copies the records under different prefixes until they have `bytes_min`. A file whose keys
  // repeat is a history: each key gets its revision appended, and the load keeps the file's order.
  RecordSet(const std::string& path, double bytes_min);
  RecordSet(const RecordSet&) = delete;

  const Record& operator[](std::size_t index) const { return records_[index]; }  // In key order.
  std::size_t size() const { return records_.size(); }
  std::size_t bytes() const { return bytes_; }
  std::size_t mean_bytes() const { return bytes_ / size(); }
  std::size_t blob_bytes() const { return blob_bytes_; }  // In values of 4 KiB or more.
  const std::vector<std::uint32_t>& load_order() const { return load_order_; }

 private:
  const std::string file_;
  std::vector<Record> records_;
  std::vector<std::uint32_t> load_order_;
  std::size_t bytes_ = 0;
  std::size_t blob_bytes_ = 0;
};

// Returns the numbers below `count` in random order.
std::vector<std::uint32_t> Shuffled(std::size_t count, std::uint64_t seed);

}  // namespace firn::bench
