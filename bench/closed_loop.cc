// SPDX-License-Identifier: Apache-2.0
#include "closed_loop.h"

#include <deque>
#include <latch>
#include <thread>
#include <vector>

namespace firn::bench {
namespace {

// The time-stamp counter takes about 10 ns to read, versus 25 ns for the system clock.
std::uint64_t Ticks() {
#ifdef __x86_64__
  return __builtin_ia32_rdtsc();
#else
  return static_cast<std::uint64_t>(SteadyClock::now().time_since_epoch().count());
#endif
}

// The first call calibrates for 20 ms.
double NanosecondsPerTick() {
  static const double rate = [] {
    const auto start = SteadyClock::now();
    const std::uint64_t ticks = Ticks();
    while (SteadyClock::now() - start < std::chrono::milliseconds(20)) {
    }
    const std::chrono::duration<double, std::nano> took = SteadyClock::now() - start;
    return took.count() / static_cast<double>(Ticks() - ticks);
  }();
  return rate;
}

class Worker {
 public:
  Worker(Dataset& data, const Load& load, unsigned index)
      : live_(data.live),
        engine_(*data.engine),
        load_(load),
        count_(load.operations * (index + 1) / load.threads -
               load.operations * index / load.threads),
        maker_(data.maker),
        keys_({load.order, data.entries, count_, index, load.threads, load.seed}),
        random_(load.seed * 7919 + index),
        next_value_(load.seed * 1'000'003 + load.operations * index / load.threads) {}

  void Run() {
    switch (load_.action) {
      case kPut: return Repeat([&] { Put(keys_.Next()); });
      case kPutSynced: return Repeat([&] { Put(keys_.Next(), true); });
      case kDelete: return Repeat([&] { Delete(NextKey()); });
      case kGet: return Repeat([&] { Get(NextKey()); });
      case kGetMissing: return Repeat([&] { Get(maker_.MissingKey(keys_.Next())); });
      case kMultiGet: return MultiGets();
      case kSeek: return Repeat([&] { Seek(*engine_.NewCursor()).ReadForward(load_.each, sum_); });
      case kSeekBack: return Repeat([&] { Seek(*engine_.NewCursor()).ReadBack(load_.each, sum_); });
      case kSeekKept:
        return Repeat(
            [&, kept = engine_.NewCursor()] { Seek(*kept).ReadForward(load_.each, sum_); });
      case kMix: return Repeat([&] { MixedOperation(); });
      default: return Scan(*engine_.NewCursor());
    }
  }
  const LoadResult& result() const {
    asm volatile("" : : "r"(sum_));  // Keeps the digest from being optimized away.
    return result_;
  }

 private:
  // Reads the clock once per operation: each end time is the next start time.
  void Repeat(const auto& operation) {
    if (!load_.timed) {
      for (std::uint64_t i = 0; i < count_; ++i) {
        operation();
      }
    } else {
      const double rate = NanosecondsPerTick();
      std::uint64_t last = Ticks();
      for (std::uint64_t i = 0; i < count_; ++i) {
        operation();
        const std::uint64_t now = Ticks();
        result_.latencies.Add(std::chrono::nanoseconds(
            static_cast<std::int64_t>(static_cast<double>(now - last) * rate)));
        last = now;
      }
    }
    result_.operations = load_.action == kMultiGet ? count_ * load_.each : count_;
  }

  std::string_view NextKey() { return maker_.Key(keys_.Next()); }
  void Put(std::uint64_t number, bool sync = false) {
    engine_.Put(maker_.Key(number), maker_.Value(next_value_++), sync);
    result_.bytes_written += maker_.bytes();
  }
  void Delete(std::string_view key) {
    engine_.Delete(key);
    result_.bytes_written += key.size();
  }
  void Get(std::string_view key) {
    ++result_.reads;
    result_.found += engine_.Get(key, sum_) ? 1 : 0;
  }
  void MultiGets() {
    Strings buffers(load_.each);
    std::vector<std::string_view> keys(load_.each);
    Repeat([&] {
      for (unsigned i = 0; i < load_.each; ++i) {
        keys[i] = buffers[i].assign(NextKey());
      }
      result_.reads += keys.size();
      result_.found += engine_.MultiGet(keys, sum_);
    });
  }
  Cursor& Seek(Cursor& cursor) {
    cursor.Seek(NextKey());
    return cursor;
  }
  void Scan(Cursor& cursor) {
    if (load_.action == kScanBack) {
      cursor.SeekToLast();
      result_.operations = cursor.ReadBack(UINT64_MAX, sum_);
    } else {
      cursor.SeekToFirst();
      result_.operations = cursor.ReadForward(UINT64_MAX, sum_);
    }
  }
  void MixedOperation() {
    const Mix& mix = load_.mix;
    const std::uint64_t roll = random_.Below(100);
    if (roll < mix.read) {
      Get(load_.order == kLatest ? maker_.Key(live_ - 1 - keys_.Next()) : NextKey());
    } else if (roll < mix.read + mix.update) {
      Put(keys_.Next());
    } else if (roll < mix.read + mix.update + mix.insert) {
      Put(live_++);
    } else if (roll < 100 - mix.read_modify_write) {
      Seek(*engine_.NewCursor()).ReadForward(1 + random_.Below(load_.each), sum_);
    } else {
      const std::uint64_t number = keys_.Next();
      Get(maker_.Key(number));
      Put(number);
    }
  }

  std::atomic<std::uint64_t>& live_;
  Engine& engine_;
  const Load& load_;
  const std::uint64_t count_;
  EntryMaker maker_;
  KeySequence keys_;
  Random random_;
  std::uint64_t next_value_;
  std::uint64_t sum_ = 0;
  LoadResult result_;
};

}  // namespace

LoadResult RunLoad(Dataset& data, const Load& load, Meter* meter) {
  NanosecondsPerTick();  // Calibrates before anything is timed.
  std::deque<Worker> workers;
  for (unsigned i = 0; i < load.threads; ++i) {
    workers.emplace_back(data, load, i);
  }
  std::latch ready(load.threads - 1);
  std::atomic<bool> started = false;
  std::vector<std::jthread> threads;
  for (unsigned i = 1; i < load.threads; ++i) {
    threads.emplace_back([&, i] {
      ready.count_down();
      while (!started) {  // Spin, so that the CPU does not go idle.
        std::this_thread::yield();
      }
      workers[i].Run();
    });
  }
  const auto awake = SteadyClock::now() + std::chrono::milliseconds(load.spin_up ? 400 : 0);
  while (!ready.try_wait() || SteadyClock::now() < awake) {
    std::this_thread::yield();
  }
  LoadResult total;
  if (meter != nullptr) {
    meter->Start();
  }
  started = true;
  workers[0].Run();
  threads.clear();
  total.end = SteadyClock::now();
  for (const Worker& worker : workers) {
    total.Merge(worker.result());
  }
  return total;
}

}  // namespace firn::bench
