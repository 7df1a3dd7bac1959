// SPDX-License-Identifier: Apache-2.0
//
// Opening and registering a descriptor is not atomic, nor is unregistering and closing it. A fork
// in between could leak the descriptor to the child, or make the child close a reused number. So a
// fork waits for these calls to finish and holds the mutex throughout. The calls must not allocate,
// because the heap may be locked for the fork.
#include "env/descriptor_table.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <new>
#include <system_error>

#include "base/clock.h"
#include "base/mutex.h"

namespace firn::posix {

namespace {

constexpr int kFirstAllowed = STDERR_FILENO + 1;

// A bitmap of descriptors. Numbers beyond the default system limit are not tracked.
class NumberSet {
 public:
  void Add(int number) {
    if (number < kNumbers) {
      WordOf(number).fetch_or(BitOf(number), std::memory_order_relaxed);
      size_.fetch_add(1, std::memory_order_relaxed);
    }
  }
  std::size_t size() const { return size_.load(std::memory_order_relaxed); }
  // Returns true if the number was present.
  bool Remove(int number) {
    const bool removed =
        number < kNumbers &&
        (WordOf(number).fetch_and(~BitOf(number), std::memory_order_relaxed) & BitOf(number)) != 0;
    size_.fetch_sub(removed ? 1 : 0, std::memory_order_relaxed);
    return removed;
  }
  template <typename Visit>
  void RemoveAll(Visit visit) {
    for (int first = 0; first < kNumbers; first += kWordBits) {
      for (int number = first; WordOf(first).load(std::memory_order_relaxed) != 0; ++number) {
        if (Remove(number)) {
          visit(number);
        }
      }
    }
  }

 private:
  static constexpr int kNumbers = 1 << 20;
  static constexpr int kWordBits = 64;

  std::atomic<std::uint64_t>& WordOf(int number) {
    return words_[static_cast<std::size_t>(number / kWordBits)];
  }
  static std::uint64_t BitOf(int number) { return std::uint64_t{1} << (number % kWordBits); }

  std::array<std::atomic<std::uint64_t>, kNumbers / kWordBits> words_{};
  std::atomic<std::size_t> size_{0};
};

constinit NumberSet open_numbers;

struct Table {
  Mutex mutex;
  ConditionVariable changed;
  int calls FIRN_GUARDED_BY(mutex) = 0;          // Calls in flight.
  int forks_waiting FIRN_GUARDED_BY(mutex) = 0;  // Blocks new calls while nonzero.
  std::atomic<std::chrono::nanoseconds> exhausted_until{std::chrono::nanoseconds::min()};
};

// Never destroyed: files may outlive the end of main.
Table& TheTable() {
  static auto& table = *new Table;
  return table;
}

void BeginCall(Table& table) {
  MutexLock lock(table.mutex);
  while (table.forks_waiting > 0) {
    table.changed.Wait(table.mutex);
  }
  ++table.calls;
}

void EndCall(Table& table) {
  MutexLock lock(table.mutex);
  if (--table.calls == 0 && table.forks_waiting > 0) {
    table.changed.NotifyAll();
  }
}

void BeforeFork() FIRN_NO_THREAD_SAFETY_ANALYSIS {
  Table& table = TheTable();
  table.mutex.Lock();
  ++table.forks_waiting;
  while (table.calls > 0) {
    table.changed.Wait(table.mutex);
  }
  --table.forks_waiting;
}

void AfterForkInParent() FIRN_NO_THREAD_SAFETY_ANALYSIS {
  TheTable().changed.NotifyAll();
  TheTable().mutex.Unlock();
}

// Must not allocate or lock. Reinitializes the mutex and condition variable, because the parent's
// other threads may have been waiting on them.
void AfterForkInChild() FIRN_NO_THREAD_SAFETY_ANALYSIS {
  Table& table = TheTable();
  new (&table.mutex) Mutex;
  new (&table.changed) ConditionVariable;
  table.forks_waiting = 0;
  table.calls = 0;
  open_numbers.RemoveAll([](int number) { ::close(number); });
}

[[maybe_unused]] const int table_registered =
    pthread_atfork(BeforeFork, AfterForkInParent, AfterForkInChild);

// Duplicates `number` above the standard descriptors and closes the original.
int MoveUp(int number) {
  const int moved = ::fcntl(number, F_DUPFD_CLOEXEC, kFirstAllowed);
  const int error_number = errno;
  ::close(number);
  errno = error_number;
  return moved;
}

}  // namespace

int OpenInTable(const std::function<int()>& open) {
  Table& table = TheTable();
  BeginCall(table);
  int number = open();
  if (number >= 0 && number < kFirstAllowed) {
    number = MoveUp(number);
  }
  const int error_number = errno;
  if (number >= 0) {
    open_numbers.Add(number);
  }
  EndCall(table);
  errno = error_number;
  return number;
}

int CloseInTable(int number, const std::function<int()>& close) {
  Table& table = TheTable();
  BeginCall(table);
  open_numbers.Remove(number);
  const int result = close();
  const int error_number = errno;
  EndCall(table);
  errno = error_number;
  return result;
}

std::size_t OpenDescriptorCount() { return open_numbers.size(); }

void NoteRefusedDescriptor() {
  TheTable().exhausted_until = MonotonicClock().Now() + std::chrono::seconds(10);
}

bool LacksDescriptors() { return MonotonicClock().Now() < TheTable().exhausted_until.load(); }

void WithForksBlocked(const std::function<void()>& call) {
  Table& table = TheTable();
  BeginCall(table);
  call();
  EndCall(table);
}

}  // namespace firn::posix
