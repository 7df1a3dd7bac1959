// SPDX-License-Identifier: Apache-2.0
#include "net/worker_pool.h"

#include <gtest/gtest.h>

#include <atomic>

namespace firn::server::worker_pool_test {
namespace {

TEST(WorkerPool, RunsAllTasksBeforeDestruction) {
  std::atomic<int> ran{0};
  {
    WorkerPool pool("test", 3);
    for (int i = 0; i < 1'000; ++i) {
      pool.Post([&] {
        ++ran;
        pool.Post([&] { ++ran; });
      });
    }
  }
  EXPECT_EQ(ran.load(), 2'000);
}

TEST(WorkerPool, RejectsTaskWhenQueueIsFull) {
  Mutex mutex;
  ConditionVariable changed;
  bool may_go = false;
  bool has_begun = false;
  WorkerPool pool("test", 1);
  pool.Post([&] {
    MutexLock lock(mutex);
    has_begun = true;
    changed.NotifyAll();
    while (!may_go) {
      changed.Wait(mutex);
    }
  });
  {
    MutexLock lock(mutex);
    while (!has_begun) {
      changed.Wait(mutex);
    }
  }
  EXPECT_TRUE(pool.PostUnlessBusy(1, [] {}));
  EXPECT_FALSE(pool.PostUnlessBusy(1, [] {}));
  MutexLock lock(mutex);
  may_go = true;
  changed.NotifyAll();
}

}  // namespace

}  // namespace firn::server::worker_pool_test
