// SPDX-License-Identifier: Apache-2.0
//
// Runs jobs on the pool and finishes them on the JavaScript thread. The main thread and each worker
// thread of Node.js have their own dispatcher.
#pragma once

#include <napi.h>

#include <functional>
#include <memory>
#include <unordered_map>

#include "thread_pool.h"

namespace firn::node {

// Use only from the JavaScript thread.
class Dispatcher {
 public:
  // The dispatcher stops when the environment is torn down.
  static std::shared_ptr<Dispatcher> New(Napi::Env env);

  const std::shared_ptr<ThreadPool>& pool() const { return pool_; }

  // Keeps the event loop alive until `finish` is called. A teardown calls `interrupt` instead,
  // unless that is null, and waits for `work`. All functions are destroyed on this thread.
  void Run(std::function<void()> work, std::function<void()> finish,
           std::function<void()> interrupt);

  // Keeps `abandon` until Release, and calls it if the environment is torn down before.
  void Retain(const void* owner, std::function<void()> abandon);
  void Release(const void* owner);

 private:
  struct Job {
    std::function<void()> work;
    std::function<void()> finish;
    std::function<void()> interrupt;
  };

  static void OnFinished(napi_env env, napi_value callback, void* dispatcher, void* job);
  void Stop();

  const std::shared_ptr<ThreadPool> pool_ = std::make_shared<ThreadPool>();
  napi_env env_ = nullptr;
  napi_threadsafe_function finished_ = nullptr;
  std::unordered_map<const void*, std::unique_ptr<Job>> jobs_;
  std::unordered_map<const void*, std::function<void()>> retained_;
};

}  // namespace firn::node
