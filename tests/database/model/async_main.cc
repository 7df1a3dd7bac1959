// SPDX-License-Identifier: Apache-2.0
//
// async_model_client LOCATION SEED CALLS: many actors make random asynchronous calls, and cancel
// some. Each has its own keys, which it compares with a map, and all transactions also increment
// one counter. It prints "halfway" in the middle, and continues after the end of its input.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <exception>
#include <functional>
#include <iostream>
#include <limits>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

#include <poll.h>

#include "base/random.h"
#include "firn/async.h"

namespace firn {
namespace {

using Rows = std::map<std::string, std::string>;
using Value = std::optional<std::string>;

constexpr std::uint64_t kActors = 24;
constexpr std::uint64_t kKeys = 1'500;  // A scan of all takes three pages.

void Require(bool holds, const std::string& what) {
  if (!holds) {
    throw std::runtime_error(what);
  }
}

// A read may fail while a member is down, and after its transaction was cancelled.
template <typename T>
Callback<T> Expecting(T expected, std::string what) {
  return [expected = std::move(expected), what = std::move(what)](const Result<T>& got) {
    if (got) {
      return Require(*got == expected, "wrong result of " + what);
    }
    const ErrorCode code = got.error().code;
    Require(code == ErrorCode::kUnavailable || code == ErrorCode::kSnapshotLost ||
                code == ErrorCode::kClosed,
            what + ": " + got.error().Describe());
  };
}

struct Run {
  Database database;
  Random random;
  CallbackQueue queue = CallbackQueue::New().value();
  AsyncDatabase calls{queue, database};
  std::uint64_t calls_left = 0;
  std::uint64_t busy_actors = 0;
  std::uint64_t commits = 0;
  std::uint64_t unwritten = 0;
};

class Actor {
 public:
  Actor(Run& run, std::uint64_t number) : run_(run), prefix_(std::to_string(number) + "/") {
    WriteBatch batch;
    for (std::uint64_t i = 0; i < kKeys; ++i) {
      batch.Put(KeyAt(i), rows_[KeyAt(i)] = "first");
    }
    run_.database.Write(batch).value();
  }

  void StartNext() {
    call_.reset();
    if (run_.calls_left == 0) {
      return;
    }
    --run_.calls_left;
    ++run_.busy_actors;
    const std::uint64_t draw = run_.random.Below(10);
    draw < 3 ? StartRead() : draw < 6 ? StartWrite() : StartTransaction();
  }

  void Cancel() const {
    if (call_) {
      run_.queue.Cancel(*call_);
    }
  }

  void CompareAll() const {
    Rows stored;
    ScanRange scan = run_.database.Scan({.prefix = prefix_});
    for (const auto [key, value] : scan) {
      stored.emplace(key, value);
    }
    scan.status().value();
    Require(stored == rows_, "wrong rows in " + prefix_);
  }

 private:
  std::string KeyAt(std::uint64_t index) const { return prefix_ + std::to_string(10'000 + index); }
  std::string DrawKey() { return KeyAt(run_.random.Below(run_.random.OneIn(2) ? 8 : kKeys)); }
  std::string DrawValue() { return std::to_string(run_.random.Below(1'000)); }

  void End() {
    --run_.busy_actors;
    StartNext();
  }

  // Starts a get or a scan, which must see `rows`.
  template <typename Reader, typename Wrap>
  void Read(const Reader& reader, const Rows& rows, const Wrap& wrap) {
    const std::string key = DrawKey();
    if (!run_.random.OneIn(3)) {
      const Value value = rows.contains(key) ? Value(rows.at(key)) : std::nullopt;
      reader.Get(key, wrap(Expecting(value, "a get of " + key)));
      return;
    }
    const bool reverse = run_.random.OneIn(2);
    const std::size_t limit = run_.random.OneIn(8) ? kKeys : run_.random.Below(50);
    ScannedRows expected(rows.lower_bound(key), rows.end());
    if (reverse) {
      std::ranges::reverse(expected);
    }
    expected.resize(std::min(limit, expected.size()));
    reader.Scan({.lower = key, .prefix = prefix_, .reverse = reverse}, limit,
                wrap(Expecting(std::move(expected), "a scan from " + key)));
  }

  // Applies a random write to `writer` and to `rows`.
  template <typename Writer>
  void Write(Writer& writer, Rows& rows) {
    const std::uint64_t draw = run_.random.Below(10);
    const std::string key = DrawKey();
    if (draw < 5) {
      writer.Put(key, rows[key] = DrawValue());
    } else if (draw < 7) {
      writer.Append(key, "+");
      rows[key] += "+";
    } else if (draw < 9) {
      writer.Delete(key);
      rows.erase(key);
    } else {
      const std::string upper = key.substr(0, key.size() - 1) + ":";
      writer.DeleteRange(key, upper);
      rows.erase(rows.lower_bound(key), rows.lower_bound(upper));
    }
  }

  void StartRead() {
    Read(run_.calls, rows_, [this](const auto& check) {
      return [this, check](const auto& result) {
        check(result);
        End();
      };
    });
  }

  void StartWrite() {
    WriteBatch batch;
    next_rows_ = rows_;
    Write(batch, next_rows_);
    call_ = run_.calls.Write(batch, [this](const Result<void>& outcome) { EndWrite(outcome, 0); });
  }

  // It awaits none of its own reads, so each must see exactly the writes that were called before.
  void RunBody(const AsyncTransaction& transaction) {
    next_rows_ = rows_;
    for (std::uint64_t steps = run_.random.Below(8); steps > 0; --steps) {
      if (run_.random.OneIn(2)) {
        Write(transaction, next_rows_);
      } else {
        Read(transaction, next_rows_, std::identity());
      }
    }
    transaction.Get("counter", [transaction](const Result<Value>& counter) {
      if (!counter) {
        return transaction.Fail(counter.error());
      }
      transaction.Put("counter", std::to_string(std::stoull(counter->value_or("0")) + 1));
      transaction.Commit();
    });
  }

  void StartTransaction() {
    call_ = run_.calls.Transact([this](const AsyncTransaction& own) { RunBody(own); },
                                [this](const Result<void>& outcome) { EndWrite(outcome, 1); });
  }

  bool IsApplied(const Result<void>& outcome) const {
    if (outcome || outcome.error().code == ErrorCode::kUnavailable) {
      return outcome.has_value();
    }
    Require(outcome.error().code == ErrorCode::kUnknownOutcome, outcome.error().Describe());
    const WriteOutcome settled = run_.database.Settle(WriteIdOf(outcome.error())).value();
    Require(settled != WriteOutcome::kForgotten, "a write was forgotten");
    return settled == WriteOutcome::kApplied;
  }

  void EndWrite(const Result<void>& outcome, std::uint64_t commits) {
    if (IsApplied(outcome)) {
      rows_ = std::move(next_rows_);
      run_.commits += commits;
    } else {
      ++run_.unwritten;
    }
    End();
  }

  Run& run_;
  const std::string prefix_;
  Rows rows_;
  Rows next_rows_;  // If the call in flight is applied.
  std::optional<CallId> call_;
};

void RunActors(Run& run, std::uint64_t calls) {
  run.database.DeleteRange("", std::nullopt).value();
  run.calls_left = calls;
  std::deque<Actor> actors;
  while (actors.size() < kActors) {
    actors.emplace_back(run, actors.size()).StartNext();
  }
  for (bool is_halfway = false; run.busy_actors > 0; run.queue.RunDue()) {
    if (run.calls_left < calls / 2 && !std::exchange(is_halfway, true)) {
      std::cout << "halfway\n" << std::flush;
      std::cin.ignore(std::numeric_limits<std::streamsize>::max());
    }
    if (run.random.OneIn(8)) {
      actors[run.random.Below(kActors)].Cancel();
    }
    pollfd watched{.fd = run.queue.descriptor(), .events = POLLIN, .revents = 0};
    ::poll(&watched, 1, -1);
  }
  run.queue.Run();
  for (const Actor& actor : actors) {
    actor.CompareAll();
  }
  Require(run.database.Get("counter").value() == std::to_string(run.commits), "wrong counter");
  const MirrorStatus mirror = run.database.GetMirrorStatus().value_or(MirrorStatus());
  std::cout << R"({"commits": )" << run.commits << R"(, "unwritten": )" << run.unwritten
            << R"(, "local_reads": )" << mirror.local_reads << R"(, "remote_reads": )"
            << mirror.remote_reads << "}\n";
}

}  // namespace
}  // namespace firn

int main(int count, char** arguments) try {
  if (count != 4) {
    std::cerr << "usage: async_model_client LOCATION SEED CALLS\n";
    return 2;
  }
  firn::Run run{.database = firn::Database::Open(arguments[1]).value(),
                .random = firn::Random(std::strtoull(arguments[2], nullptr, 10))};
  firn::RunActors(run, std::strtoull(arguments[3], nullptr, 10));
  return 0;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
