// SPDX-License-Identifier: Apache-2.0
#include "base/epoch.h"

#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <atomic>
#include <cstddef>
#include <iterator>
#include <thread>
#include <vector>

#include "base/child_process_testing.h"
#include "base/platform_testing.h"
#include "base/wait_testing.h"

namespace firn::epoch_test {
namespace {

TEST(Epoch, GuardDelaysReclamation) {
  bool destroyed = false;
  {
    EpochGuard guard;
    std::thread([&] {
      RetireInEpoch(1, [&] { destroyed = true; });
      CollectEpochs();
    }).join();
    EXPECT_FALSE(destroyed);
  }
  CollectEpochs();
  EXPECT_TRUE(destroyed);
}

// Readers follow a pointer that a writer keeps replacing. A use after free shows up as a wrong
// number or a sanitizer report.
TEST(Epoch, ReadersNeverSeeADestroyedObject) {
  struct Object {
    explicit Object(std::uint64_t n) : a(n), b(n) {}
    ~Object() { a = 0; }
    std::uint64_t a, b;
  };
  std::atomic<Object*> shared{new Object(1)};
  std::atomic<bool> stop{false};
  std::vector<std::thread> readers;
  readers.reserve(3);
  for (int i = 0; i < 3; ++i) {
    readers.emplace_back([&] {
      while (!stop.load(std::memory_order_relaxed)) {
        EpochGuard guard;
        const Object* object = shared.load(std::memory_order_acquire);
        ASSERT_NE(object->a, 0u);
        ASSERT_EQ(object->a, object->b);
      }
    });
  }
  for (std::uint64_t n = 2; n < 20000; ++n) {
    Object* old = shared.exchange(new Object(n), std::memory_order_acq_rel);
    RetireInEpoch(1 << 14, [old] { delete old; });
  }
  stop = true;
  for (std::thread& reader : readers) {
    reader.join();
  }
  CollectEpochs();
  delete shared.load();
  EXPECT_EQ(EpochRetiredBytes(), 0u);
}

TEST(Epoch, ForkedChildDoesNotWaitForParentReaders) {
  std::atomic<bool> reads{false};
  std::atomic<bool> stop{false};
  std::thread reader([&] {
    EpochGuard guard;
    reads = true;
    WaitUntil([&] { return stop.load(); });
  });
  WaitUntil([&] { return reads.load(); });
  int ended = 0;
  RetireInEpoch(1, [&] { ++ended; });  // Protected by the reader; the child must ignore it.
  EXPECT_EQ(RunInChild([&] {
              RetireInEpoch(1, [&] { ended += 10; });
              CollectEpochs();
              return ended == 10 && EpochRetiredBytes() == 0 ? kRight : kWrong;
            }),
            kRight);
  CollectEpochs();
  EXPECT_EQ(ended, 0);
  stop = true;
  reader.join();
  CollectEpochs();
  EXPECT_EQ(ended, 1);
}

// Makes membarrier(2) fail in this process, like a sandbox entered after startup.
void ForbidMembarrier() {
  sock_filter filter[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_membarrier, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  const sock_fprog program = {.len = std::size(filter), .filter = filter};
  FIRN_CHECK(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
  FIRN_CHECK(::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0);
}

TEST(Epoch, ReclaimsNothingIfMembarrierFails) {
  FIRN_SKIP_IF_PORTABLE("has no membarrier");
  FIRN_SKIP_IF_EMULATED("has no seccomp");
  if (!internal::has_membarrier) {
    GTEST_SKIP() << "readers do without membarrier here";
  }
  EXPECT_EQ(RunInChild([] {
              ForbidMembarrier();
              bool destroyed = false;
              RetireInEpoch(1, [&] { destroyed = true; });
              CollectEpochs();
              return !destroyed && EpochRetiredBytes() == 1 ? kRight : kWrong;
            }),
            kRight);
}

}  // namespace

}  // namespace firn::epoch_test
