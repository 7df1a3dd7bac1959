// SPDX-License-Identifier: Apache-2.0
//
// The native side of a stream of changes. lib/changes.js fetches one page at a time.
#pragma once

#include <napi.h>

#include <cstdint>
#include <memory>
#include <optional>

#include "firn/database.h"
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

  struct Stream {
    std::shared_ptr<Database> database;
    std::uint64_t sequence;
    std::optional<Result<ChangeStream>> opened{};  // By the first page, because that may block.
  };
  std::shared_ptr<Stream> stream_;  // Null once closed.
  std::shared_ptr<WorkQueue> queue_;
};

}  // namespace firn::node
