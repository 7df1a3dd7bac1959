// SPDX-License-Identifier: Apache-2.0
//
// Runs the library's async::Loop in the event loop. The main thread and each worker thread of
// Node.js have their own dispatcher. Calls that block use the loop's threads, because they may take
// minutes, which on libuv's four threads would stall all other I/O of the process.
//
// The loop signals through a thread-safe function. Polling its descriptor would need libuv, whose
// ABI is not stable across versions of Node.js.
#pragma once

#include <napi.h>

#include <memory>
#include <unordered_map>
#include <vector>

#include "db/async/loop.h"

namespace firn::node {

// Use only from the JavaScript thread. Only calls in flight keep the event loop alive.
class Dispatcher {
 public:
  // Has calls that wait for their start.
  class Queue {
   public:
    virtual ~Queue() = default;
    virtual void StartReady() = 0;
    // A teardown calls these two before and after it stops the loop.
    virtual void Interrupt() = 0;
    virtual void Abandon() = 0;
  };

  // The dispatcher stops when the environment is torn down.
  static std::shared_ptr<Dispatcher> New(Napi::Env env);
  // For OptionValues::is_interrupted.
  static bool IsJobInterrupted();

  const std::shared_ptr<async::Loop>& loop() const { return loop_; }

  // May settle the promises of other calls.
  void StartNow(Queue& queue);
  // Waits until the running JavaScript and its microtasks have made all their calls. Queues start
  // in the order of these requests.
  void StartSoon(std::shared_ptr<Queue> queue);

  // Keeps a queue until Release, so that a teardown finds it.
  void Retain(const std::shared_ptr<Queue>& queue) { retained_.emplace(queue.get(), queue); }
  void Release(const Queue* queue) { retained_.erase(queue); }

 private:
  static void OnDue(napi_env env, napi_value callback, void* dispatcher, void* data);
  template <typename Start>
  void RunAfter(const Start& start);
  void KeepAlive(bool is_busy);
  void Stop();

  std::shared_ptr<async::Loop> loop_;
  napi_env env_ = nullptr;
  napi_threadsafe_function on_due_ = nullptr;
  std::vector<std::shared_ptr<Queue>> soon_;
  std::unordered_map<const Queue*, std::shared_ptr<Queue>> retained_;
  bool is_running_ = false;
  bool keeps_alive_ = false;
};

}  // namespace firn::node
