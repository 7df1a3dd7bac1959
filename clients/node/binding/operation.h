// SPDX-License-Identifier: Apache-2.0
//
// Converts the operations of an abstract-level batch.
#pragma once

#include <napi.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "firn/database.h"
#include "keyspace.h"
#include "values.h"

namespace firn::node {

struct Operation {
  std::shared_ptr<Database> keyspace{};  // Null: the keyspace that the batch is written to.
  std::string key{};
  std::optional<std::string> value{};  // Unset for a delete.
  std::optional<std::chrono::milliseconds> expire_after{};
};

// Visits the operations in the first argument. The next two have each one's keyspace and time to
// live. They are sparse arrays or undefined, so that a plain batch needs no further lookups.
template <typename Visit>
void ForEachOperation(const Napi::CallbackInfo& info, const Visit& visit) {
  const auto operations = info[0].As<Napi::Array>();
  const bool has_keyspaces = info[1].IsArray();
  const bool has_expiry = info[2].IsArray();
  for (std::uint32_t i = 0, count = operations.Length(); i < count; ++i) {
    const Napi::HandleScope scope(info.Env());
    const auto given = operations.Get(i).As<Napi::Object>();
    Operation operation{.key = BytesOf(given.Get("key"))};
    if (BytesOf(given.Get("type")) == "put") {
      operation.value = BytesOf(given.Get("value"));
    }
    if (has_keyspaces) {
      const Napi::Value keyspace = info[1].As<Napi::Array>().Get(i);
      operation.keyspace = keyspace.IsObject() ? HeldKeyspace::Of(keyspace) : nullptr;
    }
    if (has_expiry) {
      operation.expire_after = DurationOf(info[2].As<Napi::Array>().Get(i));
    }
    visit(std::move(operation));
  }
}

}  // namespace firn::node
