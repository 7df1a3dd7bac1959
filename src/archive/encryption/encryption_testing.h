// SPDX-License-Identifier: Apache-2.0
//
// Encryption whose keys and salts follow from a seed, so that a test can be repeated.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "archive/encryption/encrypted_store.h"
#include "archive/stores/objects_testing.h"
#include "base/hash.h"

namespace firn::encryption {

inline Key TestKey(std::uint64_t number = 1) {
  return Key::Of(RandomContent(number, kSecretBytes)).value();
}

inline RandomSource SeededSource(std::uint64_t seed) {
  return [seed, calls = std::make_shared<std::atomic<std::uint64_t>>()](std::size_t bytes) {
    return RandomContent(Mix64(seed, ++*calls), bytes);
  };
}

// Stores with the same seed create the same data key.
inline std::shared_ptr<ObjectStore> WithTestKey(std::shared_ptr<ObjectStore> store,
                                                std::uint64_t seed) {
  return WithKey(std::move(store), TestKey(), SeededSource(seed));
}

}  // namespace firn::encryption
