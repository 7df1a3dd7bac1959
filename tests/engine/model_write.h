// SPDX-License-Identifier: Apache-2.0
//
// A random write, which a model run applies to both the database and the model.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "engine/model_context.h"
#include "engine/model_sum.h"
#include "firn/database.h"
#include "firn/write_batch.h"

namespace firn {

struct ModelWrite {
  using Kind = BatchEntry::Kind;

  static ModelWrite At(ModelContext& model, std::size_t slot, Kind kind) {
    ModelWrite write{.kind = kind,
                     .keyspace = model.KeyspaceOf(slot),
                     .slots = {slot, slot + 1},
                     .key = model.KeyOf(slot)};
    if (kind == Kind::kAdd) {
      write.value = std::to_string(static_cast<std::int64_t>(model.random.Below(200)) - 100);
    } else if (kind != Kind::kDelete) {
      write.number = model.NewValue();
      write.value = model.Value(write.number);
    }
    return write;
  }

  // A put, or sometimes an add or an append.
  static ModelWrite DrawUpdate(ModelContext& model, std::size_t slot) {
    if (model.options.has_merges && model.random.OneIn(2)) {
      ModelWrite merge = At(model, slot, model.random.OneIn(3) ? Kind::kAppend : Kind::kAdd);
      if (model.options.has_lifetimes && model.random.OneIn(2)) {
        merge.lifetime = std::chrono::days(1 + model.random.Below(100));
      }
      return merge;
    }
    ModelWrite put = At(model, slot, Kind::kPut);
    if (model.options.has_merges && model.random.OneIn(3)) {
      put.value = DrawInteger(model.random);
      put.number = model.NewValue(put.value);
    }
    return put;
  }

  // Most ranges are narrow. Their bounds need not be existing keys.
  static ModelWrite DrawRangeDelete(ModelContext& model, std::size_t keyspace) {
    Random& random = model.random;
    const ModelKeys& keys = model.keys;
    const std::string lower = random.OneIn(20) ? "" : keys.DrawNear(random);
    std::optional<std::string> upper;
    if (random.OneIn(4)) {
      upper = std::max(lower, keys.DrawNear(random));
    } else if (!random.OneIn(20)) {
      upper = std::max(lower,
                       keys[std::min(keys.size() - 1, keys.LowerBound(lower) + random.Below(12))]);
    }
    return {.kind = Kind::kDeleteRange,
            .keyspace = keyspace,
            .slots = model.SlotsIn(keyspace, lower, upper),
            .key = lower,
            .upper = upper};
  }

  static ModelWrite Draw(ModelContext& model, std::size_t keyspace) {
    if (model.deletes_ranges && model.random.OneIn(16)) {
      return DrawRangeDelete(model, keyspace);
    }
    const std::size_t slot = model.DrawSlot(keyspace);
    const bool is_expired = model.random.OneIn(30);
    ModelWrite write = is_expired || model.random.OneIn(4) ? At(model, slot, Kind::kDelete)
                                                           : DrawUpdate(model, slot);
    write.is_expired_put = is_expired;
    return write;
  }

  bool is_merge() const { return kind == Kind::kAdd || kind == Kind::kAppend; }

  // For an add, the value that it gives the key, or nullopt if it must be refused.
  std::optional<std::string> SumIn(const ModelState& state, ModelContext& model) const {
    const std::uint32_t old = state[slots.begin];
    return ModelSum(old == 0 ? std::nullopt : std::optional(model.Value(old)), std::stoll(value));
  }
  bool IsRefusedIn(const ModelState& state, ModelContext& model) const {
    return kind == Kind::kAdd && !SumIn(state, model);
  }
  static bool IsAnyRefused(std::span<const ModelWrite> writes, ModelState state,
                           ModelContext& model) {
    for (const ModelWrite& write : writes) {
      if (write.IsRefusedIn(state, model)) {
        return true;
      }
      write.ApplyTo(state, model);
    }
    return false;
  }
  // Most values are no integers, so few long batches would be written otherwise.
  void MostlyAvoidRefusal(const ModelState& state, ModelContext& model) {
    if (IsRefusedIn(state, model) && !model.random.OneIn(16)) {
      kind = Kind::kAppend;
    }
  }

  template <typename Writer, typename... Options>
  auto Send(Writer& writer, const Options&... options) const {
    switch (kind) {
      case Kind::kDelete: return writer.Delete(key, options...);
      case Kind::kDeleteRange: return writer.DeleteRange(key, upper, options...);
      case Kind::kAdd: return writer.Add(key, std::stoll(value), options...);
      case Kind::kAppend: return writer.Append(key, value, options...);
      default: return writer.Put(key, value, options...);
    }
  }

  Result<void> SendTo(Database& database) const {
    return Send(database, WriteOptions{.expire_after = lifetime});
  }
  void SendTo(Transaction& transaction) const {
    Send(lifetime ? transaction.SetWriteOptions({.expire_after = lifetime}) : transaction);
    if (lifetime) {
      transaction.SetWriteOptions({});
    }
  }
  void SendTo(WriteBatch& batch) const {
    if (!lifetime) {
      Send(batch);
    } else if (kind == Kind::kAdd) {
      batch.AddWithExpiry(key, std::stoll(value), *lifetime);
    } else {
      batch.AppendWithExpiry(key, value, *lifetime);
    }
  }

  void ApplyTo(ModelState& state, ModelContext& model) const {
    for (std::size_t slot = slots.begin; slot < slots.end; ++slot) {
      state[slot] = is_merge() ? model.NewValue(MergeInto(state, model)) : number;
    }
  }

  Kind kind = Kind::kPut;
  std::size_t keyspace = 0;
  SlotRange slots{};
  std::string key{};
  std::optional<std::string> upper{};
  std::string value{};
  std::uint32_t number = 0;
  std::optional<std::chrono::days> lifetime{};  // Only for a merge.
  bool is_expired_put = false;  // A batch sends this delete as a put that has already expired.

 private:
  // Some are padded, and some are so large that an add may overflow.
  static std::string DrawInteger(Random& random) {
    std::string digits = std::to_string(random.Below(1'000));
    switch (random.Below(8)) {
      case 0: return digits + "\n";
      case 1: return " +" + digits;
      case 2: return "9223372036854775800";
      case 3: return "-9223372036854775800";
      default: return digits;
    }
  }

  std::string MergeInto(const ModelState& state, ModelContext& model) const {
    const std::uint32_t old = state[slots.begin];
    return kind == Kind::kAdd ? SumIn(state, model).value()
                              : (old == 0 ? "" : model.Value(old)) + value;
  }
};

}  // namespace firn
