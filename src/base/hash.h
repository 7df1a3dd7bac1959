// SPDX-License-Identifier: Apache-2.0
//
// A hash that is stable enough to persist: XXH3 with its default secret.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

namespace firn {

std::uint64_t Hash64(std::string_view bytes);

// Computes Hash64 incrementally. Not thread-safe.
class Hasher64 {
 public:
  Hasher64();
  ~Hasher64();
  Hasher64(const Hasher64&) = delete;
  Hasher64& operator=(const Hasher64&) = delete;

  void Add(std::string_view bytes);
  // Returns the hash of all bytes added so far.
  std::uint64_t value() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// Mixes two words into one in which every bit depends on every bit of both.
constexpr std::uint64_t Mix64(std::uint64_t a, std::uint64_t b) {
  std::uint64_t z = a + 0x9E3779B97F4A7C15 * (b + 1);
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
  return z ^ (z >> 31);
}

}  // namespace firn
