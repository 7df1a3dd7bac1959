// SPDX-License-Identifier: Apache-2.0
#include "env/scheduler.h"

#include <gtest/gtest.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <latch>
#include <string>
#include <thread>
#include <vector>

#include "base/wait_testing.h"
#include "env/remote_wait.h"
#include "env/testing/faulty_file_system.h"
#include "env/testing/memory_file_system.h"
#include "env/testing/stepped_scheduler.h"
#include "env/thread_scheduler.h"

namespace firn::scheduler_test {
namespace {

constexpr Lane kFirstLane{"first", Lane::Work::kLong};
constexpr Lane kSecondLane{"second", Lane::Work::kBackground};

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::nanoseconds;

struct Event {
  Mutex mutex;
  ConditionVariable condition;
  bool happened FIRN_GUARDED_BY(mutex) = false;

  void Happen() {
    MutexLock lock(mutex);
    happened = true;
    condition.NotifyAll();
  }
  void WaitIn(Scheduler& scheduler) {
    MutexLock lock(mutex);
    scheduler.Wait(mutex, condition, [this]() FIRN_NO_THREAD_SAFETY_ANALYSIS { return happened; });
  }
  bool WaitIn(Scheduler& scheduler, nanoseconds limit) {
    MutexLock lock(mutex);
    return scheduler.WaitFor(mutex, condition, limit,
                             [this]() FIRN_NO_THREAD_SAFETY_ANALYSIS { return happened; });
  }
};

TEST(ThreadScheduler, RunsTheTasksOfALaneInOrder) {
  std::vector<int> order;
  auto scheduler = MakeThreadScheduler();
  for (int i = 0; i < 100; ++i) {
    scheduler->Submit(kFirstLane, [&order, i] { order.push_back(i); });
  }
  scheduler.reset();
  ASSERT_EQ(order.size(), 100u);
  for (int i = 0; i < 100; ++i) {
    EXPECT_EQ(order[static_cast<std::size_t>(i)], i);
  }
}

TEST(ThreadScheduler, DestructorDrainsNestedTasks) {
  std::atomic<int> ran{0};
  auto scheduler = MakeThreadScheduler();
  Scheduler* raw = scheduler.get();
  raw->Submit(kFirstLane, [&, raw] {
    ++ran;
    raw->Submit(kSecondLane, [&, raw] {
      ++ran;
      raw->Submit(kFirstLane, [&] { ++ran; });
    });
  });
  scheduler.reset();
  EXPECT_EQ(ran, 3);
}

TEST(ThreadScheduler, LanesHaveNamesPrioritiesAndNoSignals) {
  auto scheduler = MakeThreadScheduler();
  struct Seen {
    char name[16];
    int priority;
    sigset_t blocked;
  };
  const Lane lanes[] = {kFirstLane, kSecondLane, {"short"}, {"optional", Lane::Work::kOptional}};
  Seen seen[std::size(lanes)];
  for (std::size_t lane = 0; lane < std::size(lanes); ++lane) {
    scheduler->Submit(lanes[lane], [&seen, lane] {
      pthread_getname_np(pthread_self(), seen[lane].name, sizeof seen[lane].name);
      seen[lane].priority = getpriority(PRIO_PROCESS, static_cast<id_t>(::syscall(SYS_gettid)));
      pthread_sigmask(SIG_SETMASK, nullptr, &seen[lane].blocked);
    });
  }
  const int own_priority = getpriority(PRIO_PROCESS, 0);
  scheduler.reset();
  for (std::size_t lane = 0; lane < std::size(lanes); ++lane) {
    EXPECT_EQ(seen[lane].name, lanes[lane] == kSecondLane ? "firn-compact" : lanes[lane].name);
    EXPECT_EQ(seen[lane].priority, lane % 2 == 0 ? own_priority : std::max(own_priority, 10));
  }
  for (const Seen& lane : seen) {
    EXPECT_TRUE(sigismember(&lane.blocked, SIGTERM) && sigismember(&lane.blocked, SIGUSR1));
    EXPECT_FALSE(sigismember(&lane.blocked, SIGSEGV));
  }
}

TEST(ThreadScheduler, BackgroundTasksRunSideBySideUpToTheLimitAndDelayNoOtherLane) {
  constexpr Lane kJobs{"jobs", Lane::Work::kBackground, Lane::Order::kSideBySide};
  for (const bool is_shared : {false, true}) {
    std::latch four_inside(4);
    std::latch flushed(1);
    std::atomic<int> started{0};
    auto scheduler = is_shared ? MakeSharedThreads(4)->MakeScheduler() : MakeThreadScheduler(4);
    for (int i = 0; i < 10; ++i) {
      scheduler->Submit(kJobs, [&] {
        if (++started <= 4) {
          four_inside.count_down();
        }
        flushed.wait();
      });
    }
    four_inside.wait();
    EXPECT_FALSE(scheduler->OfferWork(Lane::Work::kBackground, [] { return false; }));
    EXPECT_TRUE(scheduler->OfferWork(Lane::Work::kLong, [] { return false; }));
    scheduler->Submit(kFirstLane, [&] {
      EXPECT_EQ(started, 4);
      flushed.count_down();
    });
    scheduler.reset();
    EXPECT_EQ(started, 10);
  }
}

TEST(ThreadScheduler, ATaskOfLowPriorityGetsHelpersOfNormalPriority) {
  constexpr Lane kOverdue{"overdue", Lane::Work::kOverdue};
  const int own_priority = getpriority(PRIO_PROCESS, 0);
  std::atomic<bool> has_enough{false};
  Event ended;
  auto scheduler = MakeThreadScheduler(8);
  ASSERT_TRUE(scheduler->Start({&kOverdue, 1}));
  scheduler->Submit(kSecondLane, [&, raw = scheduler.get()] {
    const auto step = [&] {
      EXPECT_EQ(getpriority(PRIO_PROCESS, static_cast<id_t>(::syscall(SYS_gettid))), own_priority);
      return !has_enough;
    };
    for (int helpers = 0; helpers < 4; std::this_thread::yield()) {
      helpers += raw->OfferWork(kOverdue.work, step) ? 1 : 0;
    }
    has_enough = true;
    ended.Happen();
  });
  ended.WaitIn(*scheduler);
}

TEST(ThreadScheduler, OfferedWorkGivesWayToATask) {
  Event helping;
  Event left;
  auto scheduler = MakeThreadScheduler(1);
  std::shared_ptr<void> until_left(nullptr, [&](void*) { left.Happen(); });
  ASSERT_TRUE(scheduler->OfferWork(Lane::Work::kBackground, [&, held = std::move(until_left)] {
    helping.Happen();
    return true;
  }));
  helping.WaitIn(*scheduler);
  scheduler->Submit(kSecondLane, [&left, raw = scheduler.get()] { left.WaitIn(*raw); });
  left.WaitIn(*scheduler);
}

TEST(ThreadScheduler, StalledTenantsDoNotStopTheShortTasksOfAnother) {
  constexpr Lane kSync{"sync"};
  const auto thread_count = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {});
  };
  std::latch disks_recover(1);
  Event synced;
  const auto pool = MakeSharedThreads(2);
  const auto healthy = pool->MakeScheduler();
  ASSERT_TRUE(healthy->Start({&kSync, 1}));
  const auto threads_before = thread_count();
  std::vector<std::shared_ptr<Scheduler>> stalled(50);
  for (auto& tenant : stalled) {
    tenant = pool->MakeScheduler();
    ASSERT_TRUE(tenant->Start({&kSync, 1}));
  }
  EXPECT_LE(thread_count(), threads_before) << "an idle tenant needs no thread";
  for (const auto& tenant : stalled) {
    tenant->Submit(kSync, [&] { disks_recover.wait(); });
  }
  healthy->Submit(kSync, [&] { synced.Happen(); });
  EXPECT_TRUE(synced.WaitIn(*healthy, std::chrono::minutes(1)));
  disks_recover.count_down();
  WaitUntil([&] { return thread_count() <= threads_before + 3; });  // The replacements end.
}

TEST(ThreadScheduler, TenantsInARemoteWaitDoNotStopTheLongTasksOfAnother) {
  using enum Lane::Work;
  for (const Lane::Work work : {kLong, kBackground, kOverdue, kOptional}) {
    const Lane lane{"long", work, Lane::Order::kSideBySide};
    std::latch store_recovers(1);
    Event ran;
    const auto pool = MakeSharedThreads(2);
    const auto healthy = pool->MakeScheduler();
    const auto stalled = pool->MakeScheduler();
    ASSERT_TRUE(healthy->Start({&lane, 1}));
    for (int task = 0; task < 6; ++task) {
      stalled->Submit(lane, [&] {
        const RemoteWait waiting;
        store_recovers.wait();
      });
    }
    healthy->Submit(lane, [&] { ran.Happen(); });
    EXPECT_TRUE(ran.WaitIn(*healthy, std::chrono::minutes(1)));
    store_recovers.count_down();
  }
}

TEST(ThreadScheduler, WaitsEndOnEventOrTimeout) {
  auto scheduler = MakeThreadScheduler();
  Event event;
  EXPECT_FALSE(event.WaitIn(*scheduler, milliseconds(1)));
  scheduler->Submit(kFirstLane, [&] { event.Happen(); });
  event.WaitIn(*scheduler);
  EXPECT_TRUE(event.WaitIn(*scheduler, hours(1)));
}

TEST(ThreadScheduler, TimersFireUntilCancelledAndNotAfter) {
  Event third;
  Event later;  // Must outlive the scheduler, whose timer uses it.
  std::atomic<int> fired{0};
  auto scheduler = MakeThreadScheduler();
  const TimerId timer = scheduler->Every(milliseconds(1), [&] {
    if (++fired == 3) {
      third.Happen();
    }
  });
  const TimerId never = scheduler->Every(hours(1), [&] { fired += 1000; });
  third.WaitIn(*scheduler);
  scheduler->Cancel(timer);
  scheduler->Cancel(never);
  const int after_cancel = fired;
  scheduler->Every(milliseconds(3), [&] { later.Happen(); });
  later.WaitIn(*scheduler);
  EXPECT_EQ(fired, after_cancel);
}

TEST(ThreadScheduler, CancelWaitsForARunningTick) {
  auto scheduler = MakeThreadScheduler();
  Event started;
  std::atomic<bool> inside{false};
  const TimerId timer = scheduler->Every(milliseconds(1), [&] {
    inside = true;
    started.Happen();
    for (int i = 0; i < 1000; ++i) {
      std::this_thread::yield();
    }
    inside = false;
  });
  started.WaitIn(*scheduler);
  scheduler->Cancel(timer);
  EXPECT_FALSE(inside);
}

std::string RunOf(std::uint64_t seed) {
  SteppedScheduler scheduler(seed);
  std::string run;
  for (int i = 0; i < 6; ++i) {
    scheduler.Submit(kFirstLane, [&run, i] { run += static_cast<char>('a' + i); });
    scheduler.Submit(kSecondLane, [&run, i] { run += static_cast<char>('A' + i); });
  }
  scheduler.RunUntilIdle();
  return run;
}

TEST(SteppedScheduler, TheSeedDecidesTheOrderOfLanesAndNothingElse) {
  EXPECT_EQ(RunOf(1), RunOf(1));
  EXPECT_NE(RunOf(1), RunOf(2));
  std::string flushes;
  for (char task : RunOf(3)) {
    if (task >= 'a') {
      flushes += task;
    }
  }
  EXPECT_EQ(flushes, "abcdef");
}

TEST(SteppedScheduler, ATaskThatWaitsLetsOtherLanesRunButNotItsOwn) {
  SteppedScheduler scheduler(1);
  std::string run;
  Event event;
  scheduler.Submit(kFirstLane, [&] {
    run += "(";
    event.WaitIn(scheduler);
    run += ")";
  });
  scheduler.Submit(kFirstLane, [&] { run += "f"; });
  scheduler.Submit(kSecondLane, [&] {
    run += "c";
    event.Happen();
  });
  scheduler.RunUntilIdle();
  EXPECT_TRUE(run == "(c)f" || run == "c()f") << run;
}

TEST(SteppedScheduler, TimersFireAtTheirVirtualDeadlines) {
  SteppedScheduler scheduler(1);
  std::vector<std::pair<char, nanoseconds>> fired;
  scheduler.Every(milliseconds(30), [&] { fired.emplace_back('a', scheduler.clock().Now()); });
  const TimerId b =
      scheduler.Every(milliseconds(20), [&] { fired.emplace_back('b', scheduler.clock().Now()); });
  scheduler.Advance(milliseconds(50));
  scheduler.Cancel(b);
  scheduler.Pause(milliseconds(15));
  const std::vector<std::pair<char, nanoseconds>> expected = {{'b', milliseconds(20)},
                                                              {'a', milliseconds(30)},
                                                              {'b', milliseconds(40)},
                                                              {'a', milliseconds(60)}};
  EXPECT_EQ(fired, expected);
  EXPECT_EQ(scheduler.clock().Now(), milliseconds(65));
}

// Runs a child in a time namespace that simulates a 1,000-second suspend.
TEST(ThreadScheduler, ClockAdvancesDuringSuspend) {
  const auto reading = [](clockid_t clock) {
    timespec now{};
    ::clock_gettime(clock, &now);
    return std::chrono::seconds(now.tv_sec);
  };
  if (::unshare(CLONE_NEWTIME) != 0 ||
      !(std::ofstream("/proc/self/timens_offsets") << "boottime 1000 0\n").flush()) {
    GTEST_SKIP() << "needs the right to make a time namespace";
  }
  const pid_t child = ::fork();
  if (child == 0) {
    const auto slept = reading(CLOCK_BOOTTIME) - reading(CLOCK_MONOTONIC);
    const auto noticed = MakeThreadScheduler()->clock().Now() - reading(CLOCK_MONOTONIC);
    ::_exit(slept.count() > 900 && noticed + std::chrono::seconds(2) > slept ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST(SteppedScheduler, WaitAdvancesTimeToTheNextTimer) {
  SteppedScheduler scheduler(1);
  Event event;
  scheduler.Every(milliseconds(100), [&] { event.Happen(); });
  EXPECT_FALSE(event.WaitIn(scheduler, milliseconds(40)));
  EXPECT_EQ(scheduler.clock().Now(), milliseconds(40));
  event.WaitIn(scheduler);
  EXPECT_EQ(scheduler.clock().Now(), milliseconds(100));
}

TEST(SteppedSchedulerDeathTest, AbortsOnDeadlock) {
  SteppedScheduler scheduler(1);
  Event event;
  EXPECT_DEATH(event.WaitIn(scheduler), "deadlock");
  scheduler.Every(milliseconds(100), [] {});
  EXPECT_DEATH(event.WaitIn(scheduler), "deadlock");
}

TEST(SteppedSchedulerDeathTest, AbortsIfATimerWaitsOrUsesAFile) {
  SteppedScheduler scheduler(1);
  Event event;
  MemoryFileSystem memory;
  FaultyFileSystem faulty(std::make_shared<VolatileFileSystem>());
  const auto written = memory.CreateAppendable("/file").value();
  const auto read = memory.OpenReadable("/file").value();
  const std::function<void()> tasks[] = {
      [&] { scheduler.Pause(nanoseconds(1)); }, [&] { event.WaitIn(scheduler, nanoseconds(1)); },
      [&] { written->Sync().value(); },         [&] { read->Size().value(); },
      [&] { memory.List("/").value(); },        [&] { faulty.SyncDirectory("/").value(); }};
  for (const auto& task : tasks) {
    TimerId timer = scheduler.Every(hours(1), task);
    EXPECT_DEATH(scheduler.Advance(hours(1)), "a timer task must not");
    scheduler.Cancel(timer);
    timer = scheduler.Every(hours(1), [&] { scheduler.Submit({"short"}, task); });
    scheduler.Advance(hours(1));
    EXPECT_EQ(scheduler.pending(), 0u);
    scheduler.Cancel(timer);
  }
}

TEST(ThreadSchedulerDeathTest, AbortsIfATimerUsesASimulatedFile) {
  const auto list_in_a_timer = [] {
    Event listed;
    const auto scheduler = MakeThreadScheduler();
    scheduler->Every(milliseconds(1), [&] {
      MemoryFileSystem().List("/").value();
      listed.Happen();
    });
    listed.WaitIn(*scheduler);
  };
  EXPECT_DEATH(list_in_a_timer(), "a timer task must not");
}

}  // namespace
}  // namespace firn::scheduler_test
