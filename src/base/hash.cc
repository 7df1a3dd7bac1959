// SPDX-License-Identifier: Apache-2.0
#include "base/hash.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace firn {

// Otherwise GCC calls a function for each word of a key at -O1.
[[gnu::flatten]] std::uint64_t Hash64(std::string_view bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

struct Hasher64::State {
  XXH3_state_t xxh3;
};

Hasher64::Hasher64() : state_(std::make_unique<State>()) { XXH3_64bits_reset(&state_->xxh3); }
Hasher64::~Hasher64() = default;

void Hasher64::Add(std::string_view bytes) {
  XXH3_64bits_update(&state_->xxh3, bytes.data(), bytes.size());
}

std::uint64_t Hasher64::value() const { return XXH3_64bits_digest(&state_->xxh3); }

}  // namespace firn
