// SPDX-License-Identifier: Apache-2.0
//
// The native side of an explicit snapshot.
#pragma once

#include <napi.h>

#include <optional>

#include "classes.h"
#include "firn/database.h"
#include "values.h"

namespace firn::node {

class HeldSnapshot final : public Napi::ObjectWrap<HeldSnapshot> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(env, "Snapshot", {InstanceMethod<&HeldSnapshot::Close>("close")});
  }
  static Napi::Object New(Napi::Env env, const Database& database) {
    const Napi::Object object = Classes::Of(env).snapshot.New({});
    Unwrap(object)->snapshot_.emplace(database.TakeSnapshot());
    return object;
  }
  // Returns null for undefined.
  static const HeldSnapshot* Of(const Napi::Value& value) {
    return value.IsObject() ? Unwrap(value.As<Napi::Object>()) : nullptr;
  }
  explicit HeldSnapshot(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldSnapshot>(info) {}

  bool is_open() const { return snapshot_.has_value(); }
  const Snapshot& snapshot() const {
    return *CheckOpen(Env(), &snapshot_, "LEVEL_SNAPSHOT_NOT_OPEN");
  }

 private:
  void Close(const Napi::CallbackInfo& /*info*/) { snapshot_.reset(); }

  std::optional<Snapshot> snapshot_;
};

}  // namespace firn::node
