// SPDX-License-Identifier: Apache-2.0
//
// What the parts of a model run share: its random choices, keys, values and first mismatch.
// Every keyspace has the same keys. A slot is a key in a keyspace, and an index into ModelState.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/printable.h"
#include "base/random.h"
#include "engine/model.h"
#include "firn/result.h"

namespace firn {

struct ModelOptions {
  std::uint64_t seed = 0;
  std::size_t keyspaces = 1;  // The first is the database itself.
  bool has_similar_values = false;
  bool has_merges = false;
  bool has_lifetimes = false;  // Some merges have one, which is too long to end during the run.
  bool is_remote = false;
};

struct SlotRange {
  std::size_t begin = 0;
  std::size_t end = 0;
};

class ModelContext {
 public:
  explicit ModelContext(const ModelOptions& model_options)
      : options(model_options),
        random(options.seed),
        keys(options.seed, 100 + random.Below(900)),
        deletes_ranges(random.OneIn(2)) {}

  std::size_t slots() const { return options.keyspaces * keys.size(); }
  std::size_t KeyspaceOf(std::size_t slot) const { return slot / keys.size(); }
  const std::string& KeyOf(std::size_t slot) const { return keys[slot % keys.size()]; }
  std::string NameOf(std::size_t slot) const {
    return Printable(KeyOf(slot), 40) + " in keyspace " + std::to_string(KeyspaceOf(slot));
  }
  SlotRange SlotsIn(std::size_t keyspace, std::string_view lower,
                    std::optional<std::string_view> upper) const {
    const std::size_t first = keyspace * keys.size();
    return {first + keys.LowerBound(lower),
            first + (upper ? keys.LowerBound(*upper) : keys.size())};
  }

  // A cluster refuses some keys outside named keyspaces. They still serve as bounds.
  bool IsUsable(std::size_t slot) const {
    return !options.is_remote || KeyspaceOf(slot) > 0 ||
           !(KeyOf(slot).empty() || KeyOf(slot).starts_with("\xff\xff\xff\xff"));
  }

  std::size_t DrawKeyspace() { return options.keyspaces > 1 ? random.Below(options.keyspaces) : 0; }

  // Most operations hit a few keys, so that versions pile up.
  std::size_t DrawSlot(std::size_t keyspace) {
    while (true) {
      const std::size_t slot =
          keyspace * keys.size() + random.Below(random.OneIn(3) ? keys.size() : 60);
      if (IsUsable(slot)) {
        return slot;
      }
    }
  }

  // Each write gets a new number, even if it repeats a value.
  std::uint32_t NewValue() { return ++last_value_; }
  std::uint32_t NewValue(std::string value) {
    given_values_.emplace(++last_value_, std::move(value));
    return last_value_;
  }
  // The result is valid until the next call.
  const std::string& Value(std::uint32_t number) {
    if (const auto given = given_values_.find(number); given != given_values_.end()) {
      return given->second;
    }
    (options.has_similar_values ? SimilarValueOf : ValueOf)(number, value_);
    return value_;
  }

  void Expect(const ModelState& state, std::size_t slot, std::optional<std::string_view> got,
              std::string_view what) {
    const std::uint32_t want = state[slot];
    if (got.has_value() != (want != 0) || (got && *got != Value(want))) {
      Complain(std::string(what) + " of " + NameOf(slot) + ": got " +
               (got ? Printable(*got, 40) : "(absent)") + ", expected " +
               (want != 0 ? Printable(Value(want), 40) : "(absent)"));
    }
    answers_ = (answers_ ^ (got ? got->size() + 1 : 0)) * 0x100000001B3;
  }
  void ExpectPresence(const ModelState& state, std::size_t slot, const Result<bool>& got) {
    if (Require(got, "probe") && *got != (state[slot] != 0)) {
      Complain("probe of " + NameOf(slot) + " is wrong");
    }
  }
  template <typename T>
  bool Require(const Result<T>& result, std::string_view what) {
    if (!result) {
      Complain(std::string(what) + ": " + result.error().Describe());
    }
    return result.has_value();
  }
  template <typename T>
  void RequireRefusal(const Result<T>& result, std::string_view what) {
    if (result || result.error().code != ErrorCode::kInvalidArgument) {
      Complain(std::string(what) +
               " had to refuse an add: " + (result ? "it succeeded" : result.error().Describe()));
    }
  }
  void Complain(const std::string& what) {
    if (complaint_.empty()) {
      complaint_ = what;
    }
  }

  bool has_failed() const { return !complaint_.empty(); }
  const std::string& complaint() const { return complaint_; }
  std::uint64_t answers() const { return answers_; }  // A digest of all reads.

  const ModelOptions options;
  Random random;
  const ModelKeys keys;
  const bool deletes_ranges;

 private:
  std::map<std::uint32_t, std::string> given_values_;
  std::string value_;
  std::uint32_t last_value_ = 0;
  std::uint64_t answers_ = 0;
  std::string complaint_;
};

}  // namespace firn
