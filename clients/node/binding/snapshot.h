// SPDX-License-Identifier: Apache-2.0
//
// The native side of an explicit snapshot.
#pragma once

#include <napi.h>

#include <memory>
#include <utility>

#include "classes.h"
#include "db/async/source.h"
#include "firn/database.h"
#include "queues.h"
#include "values.h"

namespace firn::node {

using SharedSnapshot = std::shared_ptr<async::SnapshotSource>;

// For the blocking API.
inline const Snapshot* PointerTo(const SharedSnapshot& source) {
  return source ? &source->snapshot() : nullptr;
}

class HeldSnapshot final : public Napi::ObjectWrap<HeldSnapshot> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(env, "Snapshot",
                       {InstanceMethod<&HeldSnapshot::Close>("close"),
                        InstanceMethod<&HeldSnapshot::GetSequence>("sequence")});
  }
  static Napi::Object New(Napi::Env env, const Database& database, const Queues& queues) {
    const Napi::Object object = Classes::Of(env).snapshot.New({});
    HeldSnapshot& held = *Unwrap(object);
    held.snapshot_ = std::make_shared<async::SnapshotSource>(database);
    held.queue_ = queues.steps;
    if (queues.is_remote) {
      queues.opens->Post(env, {.task = held.snapshot_->Open()});
    }
    return object;
  }
  // Returns null for undefined.
  static const HeldSnapshot* Of(const Napi::Value& value) {
    return value.IsObject() ? Unwrap(value.As<Napi::Object>()) : nullptr;
  }
  explicit HeldSnapshot(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldSnapshot>(info) {}

  bool is_open() const { return snapshot_ != nullptr; }
  const SharedSnapshot& snapshot() const {
    return CheckOpen(Env(), &snapshot_, "LEVEL_SNAPSHOT_NOT_OPEN");
  }

 private:
  void Close(const Napi::CallbackInfo& /*info*/) { snapshot_.reset(); }

  Napi::Value GetSequence(const Napi::CallbackInfo& /*info*/) {
    auto get = [source = snapshot()](Napi::Env env) { return NumberOf(env, source->sequence()); };
    return queue_->Add(Env(), {.task = snapshot_->Open(), .make_value = std::move(get)});
  }

  SharedSnapshot snapshot_;
  std::shared_ptr<WorkQueue> queue_;
};

}  // namespace firn::node
