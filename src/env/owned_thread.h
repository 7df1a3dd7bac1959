// SPDX-License-Identifier: Apache-2.0
//
// A thread for work that blocks in the operating system, outside any Scheduler. It runs with
// signals blocked. Not thread-safe.
#pragma once

#include <functional>
#include <thread>
#include <utility>

#include "env/thread_calls.h"
#include "env/thread_group.h"
#include "firn/result.h"

namespace firn {

class OwnedThread {
 public:
  OwnedThread() = default;
  // A thread that was not joined keeps running, so its work must own what it uses.
  ~OwnedThread() {
    if (is_started()) {
      thread_.detach();
    }
  }
  OwnedThread(const OwnedThread&) = delete;
  OwnedThread& operator=(const OwnedThread&) = delete;

  bool is_started() const { return thread_.joinable(); }

  Result<void> Start(const char* name, std::function<void()> work) {
    return StartThread(thread_, [name, work = std::move(work)] {
      posix::NameThisThread(name);
      work();
    });
  }

  // Does nothing on the thread itself.
  void Join() {
    if (is_started() && thread_.get_id() != std::this_thread::get_id()) {
      thread_.join();
    }
  }

 private:
  std::thread thread_;
};

}  // namespace firn
