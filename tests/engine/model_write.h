// SPDX-License-Identifier: Apache-2.0
//
// A random write, which a model run applies to both the database and the model.
#pragma once

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <system_error>

#include "engine/model_context.h"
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
    return At(model, slot, Kind::kPut);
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

  template <typename Writer, typename... Options>
  auto Send(Writer& writer, const Options&... options) const {
    switch (kind) {
      case Kind::kDelete: return writer.Delete(key, options...);
      case Kind::kDeleteRange: return writer.DeleteRange(key, upper, options...);
      case Kind::kAdd: return writer.Add(key, NumberIn(value), options...);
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
      batch.AddWithExpiry(key, NumberIn(value), *lifetime);
    } else {
      batch.AppendWithExpiry(key, value, *lifetime);
    }
  }

  void ApplyTo(ModelState& state, ModelContext& model) const {
    for (std::size_t slot = slots.begin; slot < slots.end; ++slot) {
      state[slot] = is_merge() ? model.NewValue(MergeInto(state[slot], model)) : number;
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
  static std::int64_t NumberIn(const std::string& text) {
    std::int64_t parsed = 0;
    const char* end = text.data() + text.size();
    const auto result = std::from_chars(text.data(), end, parsed);
    return result.ec == std::errc() && result.ptr == end ? parsed : 0;
  }

  std::string MergeInto(std::uint32_t old_number, ModelContext& model) const {
    const std::string old = old_number == 0 ? "" : model.Value(old_number);
    return kind == Kind::kAdd ? std::to_string(NumberIn(old) + NumberIn(value)) : old + value;
  }
};

}  // namespace firn
