// SPDX-License-Identifier: Apache-2.0
#include "db/write/key_set.h"

#include <gtest/gtest.h>

#include <bitset>
#include <cstddef>
#include <optional>
#include <string>

#include "base/random.h"
#include "wal/operations.h"

namespace firn::key_set_test {
namespace {

constexpr std::size_t kKeys = 24;
using Model = std::bitset<kKeys>;

// No key lies between two of these. The last stands for all later ones.
std::string KeyAt(std::size_t index) { return std::string().append(index, '\0'); }

// Returns the keys of the operation, which may be none.
Model EncodeRandomWrite(Random& random, std::string& operations) {
  const std::size_t first = random.Below(kKeys - 1);
  const std::size_t end = first + random.Below(7);
  if (end == first + 1) {
    EncodePut(operations, KeyAt(first), "value");
  } else {
    EncodeRangeDelete(operations, KeyAt(first),
                      end < kKeys ? std::optional(KeyAt(end)) : std::nullopt);
  }
  return (~Model() << first) & ~(~Model() << end);
}

TEST(KeySet, MatchesTheModel) {
  Random random(1);
  for (int round = 0; round < 100; ++round) {
    KeySet keys;
    Model model;
    for (int step = 0; step < 8; ++step) {
      std::string operations;
      Model written = EncodeRandomWrite(random, operations);
      written |= EncodeRandomWrite(random, operations);
      KeySet other;
      other.AddWrites(operations);
      ASSERT_EQ(keys.IsWrittenBy(operations), (model & written).any());
      ASSERT_EQ(keys.Overlaps(other), (model & written).any());
      ASSERT_EQ(keys.AddAll(other), (~model & written).any());
      model |= written;
      for (std::size_t index = 0; index < kKeys; ++index) {
        ASSERT_EQ(keys.Contains(KeyAt(index)), model.test(index));
      }
    }
  }
}

}  // namespace
}  // namespace firn::key_set_test
