// SPDX-License-Identifier: Apache-2.0
//
// The native side of a stream of changes. lib/changes.js fetches one page at a time, and times
// each wait.
#pragma once

#include <napi.h>

#include <memory>

#include "db/async/change_cursor.h"
#include "queues.h"
#include "work_queue.h"

namespace firn::node {

class HeldChanges final : public Napi::ObjectWrap<HeldChanges> {
 public:
  static Napi::Function Define(Napi::Env env);
  // The arguments are the sequence, and { prefix, waits } or undefined.
  static Napi::Object New(const Napi::CallbackInfo& info, async::Handle keyspace,
                          const Queues& queues);
  explicit HeldChanges(const Napi::CallbackInfo& info) : Napi::ObjectWrap<HeldChanges>(info) {}

 private:
  Napi::Value Next(const Napi::CallbackInfo& info);
  void EndWait(const Napi::CallbackInfo& info);
  void Close(const Napi::CallbackInfo& info);

  std::shared_ptr<async::ChangeCursor> cursor_;  // Null once closed.
  std::shared_ptr<WorkQueue> queue_;
  bool waits_ = false;
};

}  // namespace firn::node
