// SPDX-License-Identifier: Apache-2.0
//
// The native side of a stream of changes. lib/changes.js fetches one page at a time.
#pragma once

#include <napi.h>

#include <cstdint>
#include <memory>

#include "firn/database.h"
#include "lazy.h"
#include "work_queue.h"

namespace firn::node {

class HeldChanges final : public Napi::ObjectWrap<HeldChanges> {
 public:
  static Napi::Function Define(Napi::Env env);
  static Napi::Object New(Napi::Env env, const std::shared_ptr<Database>& database,
                          std::uint64_t sequence, std::shared_ptr<WorkQueue> queue);
  explicit HeldChanges(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldChanges>(info) {}

 private:
  Napi::Value Next(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo& /*info*/) { stream_ = nullptr; }

  std::shared_ptr<Lazy<Result<ChangeStream>>> stream_;  // Null once closed.
  std::shared_ptr<WorkQueue> queue_;
};

}  // namespace firn::node
