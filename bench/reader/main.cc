// SPDX-License-Identifier: Apache-2.0
//
// Measures a reader in one process beside a writer in another: its lag at several write rates, its
// gets, and what it costs while idle. See bench/README.md.
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <thread>

#include "base/check.h"
#include "base/random.h"
#include "firn/reader.h"
#include "stats.h"

namespace firn::bench {
namespace {

using std::chrono::nanoseconds;

constexpr std::array<std::uint64_t, 6> kWritesPerSecond = {2, 100, 10'000, 100'000, 300'000, 0};
constexpr int kGetRounds = 5;
constexpr std::chrono::microseconds kSampleInterval{200};

struct Plan {
  std::string directory;
  std::uint64_t keys = 0;
  std::chrono::duration<double> phase{0};
};

// The memory that both processes share.
struct Shared {
  static constexpr std::uint64_t kTimes = std::uint64_t{1} << 22;

  std::atomic<std::uint64_t> written{0};  // Also the sequence of the last write.
  std::atomic<bool> is_writing{false};
  std::array<std::atomic<nanoseconds::rep>, kTimes> acknowledged_at{};  // By sequence, in a ring.
};

// Passes the turn between the processes, so that the one that waits takes no CPU.
class Turns {
 public:
  Turns(int from_other, int to_other) : from_other_(from_other), to_other_(to_other) {}
  void Give() const { FIRN_CHECK(::write(to_other_, "", 1) == 1); }
  void Await() const {
    char byte = 0;
    FIRN_CHECK(::read(from_other_, &byte, 1) == 1);
  }

 private:
  const int from_other_;
  const int to_other_;
};

nanoseconds TimeNow() { return SteadyClock::now().time_since_epoch(); }
double Millis(nanoseconds time) { return std::chrono::duration<double, std::milli>(time).count(); }

nanoseconds CpuTime() {
  timespec time{};
  ::clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + nanoseconds(time.tv_nsec);
}

std::string_view KeyOf(std::uint64_t number, std::array<char, 16>& buffer) {
  for (std::size_t i = buffer.size(); i-- > 0; number /= 10) {
    buffer[i] = static_cast<char>('0' + number % 10);
  }
  return {buffer.data(), buffer.size()};
}

// Half of a value is random, so it compresses to about that.
void Put(Database& database, std::uint64_t key, Random& random, Shared& shared) {
  std::array<char, 16> buffer;
  std::array<std::uint64_t, 13> value{};
  std::generate_n(value.begin(), 6, [&random] { return random.Below(UINT64_MAX); });
  database.Put(KeyOf(key, buffer), {reinterpret_cast<const char*>(value.data()), 100}).value();
  const std::uint64_t sequence = shared.written.load(std::memory_order_relaxed) + 1;
  shared.acknowledged_at[sequence % Shared::kTimes].store(TimeNow().count(),
                                                          std::memory_order_relaxed);
  shared.written.store(sequence, std::memory_order_release);
}

void MeasureGets(const char* who, const Database& database, const Plan& plan) {
  Random random(7);
  std::array<char, 16> buffer;
  const nanoseconds start = TimeNow();
  for (std::uint64_t i = 0; i < plan.keys; ++i) {
    FIRN_CHECK(database.Get(KeyOf(random.Below(plan.keys), buffer)).value().has_value());
  }
  std::printf("gets of the %s: %.0f thousand/s\n", who,
              static_cast<double>(plan.keys) / Millis(TimeNow() - start));
}

// At rate 0, writes as fast as it can.
void WriteAtRate(Database& database, const Plan& plan, std::uint64_t rate, Shared& shared) {
  Random random(rate);
  const auto start = SteadyClock::now();
  for (std::uint64_t count = 0; SteadyClock::now() - start < plan.phase; ++count) {
    if (rate > 0) {
      std::this_thread::sleep_until(start + nanoseconds(count * 1'000'000'000 / rate));
    }
    Put(database, random.Below(plan.keys), random, shared);
  }
}

void RunWriter(const Plan& plan, Shared& shared, const Turns& turns) {
  Database database =
      Database::Open(plan.directory, {.error_if_exists = true, .durability = Durability::kProcess})
          .value();
  Random random(1);
  for (std::uint64_t key = 0; key < plan.keys; ++key) {
    Put(database, key, random, shared);
  }
  for (const std::uint64_t rate : kWritesPerSecond) {
    shared.is_writing = true;
    turns.Give();
    turns.Await();
    WriteAtRate(database, plan, rate, shared);
    shared.is_writing = false;
    turns.Await();
  }
  while (database.GetStatistics().compactions_pending > 0) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  for (int round = 0; round < kGetRounds; ++round) {
    MeasureGets("writer", database, plan);
    turns.Give();
    turns.Await();
  }
}

// A write's lag is the time from its acknowledgement to the first sample that has it.
void MeasureLag(const Reader& reader, std::uint64_t rate, const Shared& shared) {
  Histogram lags;
  const nanoseconds start = TimeNow();
  for (std::uint64_t seen = reader.GetStatus().sequence;
       shared.is_writing || seen < shared.written;) {
    std::this_thread::sleep_for(kSampleInterval);
    const ReaderStatus status = reader.GetStatus();
    FIRN_CHECK(!status.error, status.error->Describe());
    const nanoseconds now = TimeNow();
    for (const std::uint64_t last = std::min(status.sequence, shared.written.load());
         seen < last;) {
      lags.Add(now - nanoseconds(shared.acknowledged_at[++seen % Shared::kTimes].load()));
    }
  }
  std::printf("lag at %.0f writes/s%s: p50 %.1f ms, p99 %.1f ms, max %.1f ms\n",
              static_cast<double>(lags.count()) / Millis(TimeNow() - start) * 1'000,
              rate == 0 ? " (unpaced)" : "", Millis(lags.Quantile(0.5)),
              Millis(lags.Quantile(0.99)), Millis(lags.max()));
}

void MeasureIdle(Reader& reader, const Plan& plan) {
  constexpr int kCalls = 1'000;
  const nanoseconds cpu = CpuTime();
  std::this_thread::sleep_for(plan.phase);
  std::printf("idle reader: %.2f %% of a CPU\n", (CpuTime() - cpu) / plan.phase * 100);
  const nanoseconds start = TimeNow();
  for (int i = 0; i < kCalls; ++i) {
    reader.CatchUp().value();
  }
  std::printf("CatchUp without new writes: %.3f ms\n", Millis(TimeNow() - start) / kCalls);
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  std::printf("peak RSS of the reader, with up to %zu MiB of measurements: %ld MiB\n",
              sizeof(Shared) >> 20, usage.ru_maxrss >> 10);
}

void RunReader(const Plan& plan, const Shared& shared, const Turns& turns) {
  Reader reader;
  for (const std::uint64_t rate : kWritesPerSecond) {
    turns.Await();
    if (!reader.database().is_open()) {
      reader = Reader::Open(plan.directory).value();
    }
    turns.Give();
    MeasureLag(reader, rate, shared);
    turns.Give();
  }
  for (int round = 0; round < kGetRounds; ++round) {
    turns.Await();
    MeasureGets("reader", reader.database(), plan);
    if (round + 1 == kGetRounds) {
      MeasureIdle(reader, plan);
    }
    turns.Give();
  }
}

int Run(const Plan& plan) {
  void* const memory =
      ::mmap(nullptr, sizeof(Shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  int to_reader[2];
  int to_writer[2];
  FIRN_CHECK(memory != MAP_FAILED && ::pipe(to_reader) == 0 && ::pipe(to_writer) == 0);
  Shared& shared = *new (memory) Shared;
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  const pid_t child = ::fork();
  FIRN_CHECK(child >= 0);
  if (child == 0) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    RunReader(plan, shared, {to_reader[0], to_writer[1]});
    ::_exit(0);
  }
  ::close(to_writer[1]);  // The writer then notices if the reader dies.
  RunWriter(plan, shared, {to_writer[0], to_reader[1]});
  int status = -1;
  ::waitpid(child, &status, 0);
  Database::Destroy(plan.directory).value();
  return status == 0 ? 0 : 1;
}

}  // namespace
}  // namespace firn::bench

int main(int argc, char** argv) {
  const long keys = argc > 2 ? std::strtol(argv[2], nullptr, 10) : 1'000'000;
  const double seconds = argc > 3 ? std::strtod(argv[3], nullptr) : 5;
  if (argc < 2 || argc > 4 || argv[1][0] == '-' || keys <= 0 || !(seconds > 0)) {
    std::fputs("usage: firn-bench-reader NEW_DIRECTORY [KEYS [SECONDS_PER_PHASE]]\n", stderr);
    return 2;
  }
  return firn::bench::Run({.directory = argv[1],
                           .keys = static_cast<std::uint64_t>(keys),
                           .phase = std::chrono::duration<double>(seconds)});
}
