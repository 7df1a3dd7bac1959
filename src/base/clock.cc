// SPDX-License-Identifier: Apache-2.0
#include "base/clock.h"

#include <sys/timex.h>
#include <unistd.h>
#ifdef __APPLE__
#include <sys/sysctl.h>
#else
#include <sys/prctl.h>
#endif

#include <algorithm>
#include <array>
#include <ctime>
#include <fstream>
#include <string>

#include "base/fork.h"
#include "base/hash.h"
#include "base/platform.h"
#include "base/random.h"

namespace firn {
namespace {

std::chrono::nanoseconds TimeOf(clockid_t clock) {
  timespec now{};
  ::clock_gettime(clock, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

// Returns an empty string if the file cannot be read.
std::string TextOf(const char* path, char end) {
  std::ifstream file(path);
  std::string text;
  std::getline(file, text, end);
  return text;
}

// A time namespace shifts the time since boot, so it counts as another boot.
std::uint64_t MakeBootId() {
  const std::string text = BootIdText();
  const std::uint64_t id =
      text.empty() ? EntropySeed() : Hash64(text + TextOf("/proc/self/timens_offsets", '\0'));
  return std::max<std::uint64_t>(id, 1);
}

// The usual filter of a systemd service, SystemCallFilter=@system-service, kills a process that
// calls adjtimex. The filters of containers let it read.
bool MayAskKernel() {
#ifdef __APPLE__
  return true;
#else
  return ::prctl(PR_GET_SECCOMP) <= 0 || ::access("/run/systemd/system", F_OK) != 0;
#endif
}

struct Machine {
  const std::uint64_t boot_id = MakeBootId();
  const bool may_ask_kernel = MayAskKernel();
};

const Machine& ThisMachine() {
  static constinit OncePerProcess<Machine> machine;
  return machine.Get();
}

}  // namespace

std::string BootIdText() {
#ifdef __APPLE__
  std::array<char, 64> id{};
  std::size_t size = id.size() - 1;
  return ::sysctlbyname("kern.bootsessionuuid", id.data(), &size, nullptr, 0) == 0 ? id.data() : "";
#else
  return TextOf("/proc/sys/kernel/random/boot_id", '\n');
#endif
}

std::chrono::nanoseconds MonotonicClock::SinceBoot() const {
#ifdef __APPLE__
  return TimeOf(CLOCK_MONOTONIC);  // There it counts the time asleep, and is slewed.
#else
  return TimeOf(CLOCK_BOOTTIME);
#endif
}

// Linux has no coarse form of CLOCK_BOOTTIME, so the process reads it once for each tick of the
// coarse wall clock.
Clock::Coarse MonotonicClock::ReadCoarse() const {
#if FIRN_LINUX_CALLS
  struct alignas(64) Tick {
    std::atomic<std::chrono::nanoseconds> wall{std::chrono::nanoseconds::min()};
    std::atomic<std::chrono::nanoseconds> since_boot{std::chrono::nanoseconds(0)};
  };
  static constinit Tick last;
  const std::chrono::nanoseconds wall = TimeOf(CLOCK_REALTIME_COARSE);
  if (last.wall.load(std::memory_order_acquire) != wall) [[unlikely]] {
    const std::chrono::nanoseconds now = SinceBoot();
    std::chrono::nanoseconds known = last.since_boot.load();
    while (known < now && !last.since_boot.compare_exchange_weak(known, now)) {
    }
    last.wall.store(wall, std::memory_order_release);
  }
  return {.wall = std::chrono::duration_cast<std::chrono::milliseconds>(wall),
          .since_boot = last.since_boot.load(std::memory_order_relaxed)};
#else
  return Clock::ReadCoarse();
#endif
}

std::uint64_t MonotonicClock::BootId() const { return ThisMachine().boot_id; }

bool MonotonicClock::IsSynchronized() const {
  if (!ThisMachine().may_ask_kernel) {
    return ::access("/run/systemd/timesync/synchronized", F_OK) == 0;
  }
  timex state{};
  return ::ntp_adjtime(&state) >= 0 && (state.status & STA_UNSYNC) == 0;
}

}  // namespace firn
