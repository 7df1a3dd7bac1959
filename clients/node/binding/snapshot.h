// SPDX-License-Identifier: Apache-2.0
//
// The native side of an explicit snapshot.
#pragma once

#include <napi.h>

#include <cstdint>
#include <memory>

#include "classes.h"
#include "firn/database.h"
#include "lazy.h"
#include "queues.h"
#include "values.h"

namespace firn::node {

using SharedSnapshot = std::shared_ptr<Lazy<Snapshot>>;

inline SharedSnapshot OpenSnapshot(Napi::Env env, const std::shared_ptr<Database>& database,
                                   const Queues& queues) {
  return OpenBeforeWrites(env, queues, [database] { return database->TakeSnapshot(); });
}

inline const Snapshot* PointerTo(const SharedSnapshot& snapshot) {
  return snapshot ? &snapshot->Get() : nullptr;
}

class HeldSnapshot final : public Napi::ObjectWrap<HeldSnapshot> {
 public:
  static Napi::Function Define(Napi::Env env) {
    return DefineClass(env, "Snapshot",
                       {InstanceMethod<&HeldSnapshot::Close>("close"),
                        InstanceMethod<&HeldSnapshot::GetSequence>("sequence")});
  }
  static Napi::Object New(Napi::Env env, const std::shared_ptr<Database>& database,
                          const Queues& queues) {
    const Napi::Object object = Classes::Of(env).snapshot.New({});
    Unwrap(object)->snapshot_ = OpenSnapshot(env, database, queues);
    Unwrap(object)->queue_ = queues.reads;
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
    const auto get = [lazy = snapshot()] {
      const Result<void> status = lazy->Get().status();
      return status ? Result<std::uint64_t>(lazy->Get().sequence()) : status.error();
    };
    return queue_->AddWithValue(Env(), get, NumberOf);
  }

  SharedSnapshot snapshot_;
  std::shared_ptr<WorkQueue> queue_;
};

}  // namespace firn::node
