// SPDX-License-Identifier: Apache-2.0
//
// The records that a client program writes. It knows the last value of each, so that the program
// can check every answer.
#pragma once

#include "documents.h"
#include "keys.h"
#include "system.h"

namespace firn::bench {

// Threads may use it concurrently, unless one updates a record that another uses.
class RecordModel {
 public:
  static constexpr std::size_t kKeyBytes = 16;
  static constexpr std::size_t kValueBytes = 100;

  // Programs that share a store use different prefixes. The values are JSON documents if
  // `document_bytes` is positive, and random letters otherwise.
  RecordModel(char prefix, std::size_t count, std::size_t document_bytes = 0)
      : prefix_(prefix), document_bytes_(document_bytes), versions_(count) {
    Require<UsageError>(count > 0, "KEYS must be positive");
    if (document_bytes > 0) {
      documents_ = MakeDocuments(std::min(count, kDocumentsMax), document_bytes, 1);
    }
  }

  char prefix() const { return prefix_; }
  std::size_t size() const { return versions_.size(); }
  void Update(std::size_t record) { ++versions_[record]; }

  // Keys sort like their numbers. The result is valid until this thread's next call.
  std::string_view Key(std::size_t record) const {
    thread_local std::array<char, kKeyBytes> key;
    key[0] = prefix_;
    WriteDigits(record, key.data() + 1, key.data() + key.size());
    return {key.data(), key.size()};
  }

  // The result is valid until this thread's next call.
  std::string_view Value(std::size_t record) const {
    std::uint64_t seed = std::uint64_t{record} << 32 | versions_[record];
    if (document_bytes_ > 0) {
      const std::size_t index = SplitMix64(seed) % (documents_.size() / document_bytes_);
      return {documents_.data() + index * document_bytes_, document_bytes_};
    }
    thread_local std::array<std::uint64_t, (kValueBytes + 7) / 8> words;
    for (std::uint64_t& word : words) {
      word = (SplitMix64(seed) & 0x1F1F1F1F1F1F1F1F) | 0x4040404040404040;
    }
    return {reinterpret_cast<const char*>(words.data()), kValueBytes};
  }

  void CheckValue(std::size_t record, std::string_view value) const {
    if (record >= size() || value != Value(record)) {
      throw std::runtime_error("the store returned a wrong value for " + std::string(Key(record)));
    }
  }

 private:
  static constexpr std::size_t kDocumentsMax = 100'000;

  const char prefix_;
  const std::size_t document_bytes_;
  std::string documents_;
  std::vector<std::uint32_t> versions_;
};

}  // namespace firn::bench
