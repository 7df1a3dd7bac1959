// SPDX-License-Identifier: Apache-2.0
//
// Generates keys, values and access orders, identically for all engines. A key is the entry's
// number in zero-padded decimal or, if scattered, a hash of it, as in YCSB. Values are slices of a
// pool in which half of every 100 bytes repeats the other half, so they compress to about 50%.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"

namespace firn::bench {

// --- Entries.

struct EntryForm {
  std::size_t key_bytes = 16;
  std::size_t value_bytes = 100;
  bool scattered = false;  // Keys are "user" plus 19 digits, ignoring key_bytes.

  std::size_t bytes() const { return (scattered ? 23 : key_bytes) + value_bytes; }
};

// Not thread-safe. Each view is valid until the next call of the same method.
class EntryMaker {
 public:
  explicit EntryMaker(const EntryForm& form);

  std::string_view Key(std::uint64_t number);
  // Returns a key that is never written and sorts near Key(number).
  std::string_view MissingKey(std::uint64_t number);
  // Returns the value for the i-th write.
  std::string_view Value(std::uint64_t i) const;

 private:
  void Digits(std::uint64_t number);

  const EntryForm form_;
  std::string key_;
  std::string missing_;
  std::shared_ptr<const std::string> pool_;
};

// --- Key sequence.
//
// The access order, determined by the seed. Expensive orders are precomputed before timing starts.

enum class KeyOrder : std::uint8_t {
  kInOrder,
  kShuffled,  // Each once.
  kUniform,
  kHot,      // Uniform over one key in a hundred.
  kZipfian,  // Theta 0.99, with popular keys scattered.
  kLatest,   // Zipfian, counted back from the newest.
};

// The keys accessed by thread `index` of `parts`.
struct KeyPlan {
  KeyOrder order = KeyOrder::kInOrder;
  std::uint64_t entries = 1;
  std::uint64_t count = 1;  // Operations of this thread.
  unsigned index = 0;
  unsigned parts = 1;
  std::uint64_t seed = 0;
};

// Not thread-safe.
class KeySequence {
 public:
  explicit KeySequence(const KeyPlan& plan);

  // Returns a number in [0, entries); for kLatest, the distance from the newest entry. Precomputed
  // orders repeat after `count` numbers.
  std::uint64_t Next() {
    if (order_ == KeyOrder::kUniform) {
      return random_.Below(entries_);
    }
    if (order_ == KeyOrder::kInOrder) {
      return next_ < entries_ ? next_++ : (next_ = 0)++;
    }
    if (next_ == drawn_.size()) {
      next_ = 0;
    }
    return drawn_[next_++];
  }

 private:
  void Shuffle(const KeyPlan& plan);
  void Draw(const KeyPlan& plan);

  const KeyOrder order_;
  const std::uint64_t entries_;
  Random random_;
  std::uint64_t next_ = 0;
  std::vector<std::uint32_t> drawn_;
};

}  // namespace firn::bench
