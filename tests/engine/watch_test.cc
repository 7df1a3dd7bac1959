// SPDX-License-Identifier: Apache-2.0
//
// Change streams with a scope or a wait, in a directory. tests/database has those of a cluster.
#include <gtest/gtest.h>

#include <algorithm>
#include <future>
#include <thread>

#include "db/read/change_reader.h"
#include "db/tree/write_watchers.h"
#include "engine/engine_testing.h"
#include "env/testing/temporary_directory.h"
#include "firn/database.h"
#include "firn/reader.h"

namespace firn::watch_test {
namespace {

using namespace std::chrono_literals;

constexpr auto kNoLimit = std::chrono::milliseconds::max();

// A semicolon ends a batch.
std::string Show(const Result<std::optional<Change>>& next) {
  if (!next || !*next) {
    return next ? "" : std::string(Name(next.error().code));
  }
  const BatchEntry& entry = (*next)->entry;
  const bool is_range = entry.kind == BatchEntry::Kind::kDeleteRange;
  return std::string(entry.keyspace.value_or("?")) + "/" + std::string(entry.key) +
         (is_range ? ".." + std::string(entry.upper.value_or("")) : "") +
         ((*next)->ends_batch ? ";" : ",");
}

std::string Drain(ChangeStream& stream) {
  for (std::string text;;) {
    const Result<std::optional<Change>> next = stream.Next();
    text += Show(next);
    if (!next || !*next) {
      return text;
    }
  }
}

// Returns once the stream has found no change, and has begun to wait.
std::future<std::string> StartWait(ChangeStream& stream) {
  const auto is_waiting = std::make_shared<std::promise<void>>();
  const std::future<void> has_begun = is_waiting->get_future();
  auto next = std::async(std::launch::async, [&stream, is_waiting] {
    EXPECT_EQ(Show(internal::ChangeReader::Of(stream).Poll()), "");
    is_waiting->set_value();
    return Show(stream.Next());
  });
  has_begun.wait();
  return next;
}

class Watch : public ::testing::Test {
 protected:
  ChangeStream Since(const Database& handle, const ChangeOptions& options) const {
    return handle.ChangesSince(database_.TakeSnapshot().sequence(), options).value();
  }

  const TemporaryDirectory directory_;
  Database database_ = Database::Open(directory_.path(), {.keep_changes_for = 1h}).value();
  Database orders_ = database_.Keyspace("orders").value();
};

TEST_F(Watch, AScopeHasItsOwnChangesAndEndsItsOwnBatches) {
  ChangeStream all = Since(database_, {});
  ChangeStream own = Since(database_, {.prefix = ""});
  ChangeStream keyspace = Since(orders_, {});
  ChangeStream prefix = Since(orders_, {.prefix = "eu/"});
  ChangeStream last = Since(orders_, {.prefix = "\xff"});
  WriteBatch batch;
  batch.Put("eu/0", "");
  batch.For(orders_).Put("eu/1", "");
  batch.Add("eu/2", 1);
  batch.Put("eu0", "");
  database_.Write(batch).value();
  orders_.DeleteRange("a", "eu/").value();
  orders_.DeleteRange("eu/5", std::nullopt).value();
  EXPECT_EQ(Drain(all), "/eu/0,orders/eu/1,orders/eu/2,orders/eu0;orders/a..eu/;orders/eu/5..;");
  EXPECT_EQ(Drain(own), "/eu/0;");
  EXPECT_EQ(Drain(keyspace), "orders/eu/1,orders/eu/2,orders/eu0;orders/a..eu/;orders/eu/5..;");
  EXPECT_EQ(Drain(prefix), "orders/eu/1,orders/eu/2;orders/eu/5..eu0;");
  EXPECT_EQ(Drain(last), "orders/\xff..;");
  EXPECT_EQ(own.sequence(), database_.TakeSnapshot().sequence());
}

TEST_F(Watch, TheDropOfItsKeyspaceEndsAStream) {
  const std::uint64_t start = database_.TakeSnapshot().sequence();
  ChangeStream stream = Since(orders_, {.prefix = "a", .wait = kNoLimit});
  orders_.Put("a1", "").value();
  database_.DropKeyspace("orders").value();
  Database successor = database_.Keyspace("orders").value();
  successor.Put("a2", "").value();
  const std::string missing(Name(ErrorCode::kNotFound));
  EXPECT_EQ(Drain(stream), "orders/a1;orders/a..b;" + missing);
  EXPECT_EQ(Show(Since(orders_, {.wait = kNoLimit}).Next()), missing);
  ChangeStream resumed = successor.ChangesSince(start, {}).value();
  EXPECT_EQ(Drain(resumed), "orders/..;orders/a2;");
}

TEST_F(Watch, EachKindOfWriteEndsAWait) {
  const std::vector<std::function<void()>> writes{
      [&] { orders_.Put("k", "").value(); },
      [&] { orders_.Put("k", "", {.durability = Durability::kDisk}).value(); },
      [&] {
        orders_.Transact([](Transaction& own) { return own.Put("k", ""), Result<void>(); }).value();
      },
      [&] {
        BulkLoad load = orders_.BeginBulkLoad().value();
        load.Put("k", std::string(std::size_t{20} << 20, 'x')).value();
        load.Finish().value();
      }};
  ChangeStream stream = Since(orders_, {.wait = kNoLimit});
  for (const std::function<void()>& write : writes) {
    auto next = StartWait(stream);
    database_.Put("elsewhere", "").value();
    write();
    EXPECT_EQ(next.get(), "orders/k;");
  }
}

TEST_F(Watch, AWriteWakesOnlyTheStreamsOfItsKeys) {
  std::string woken;
  std::vector<ChangeStream> streams;
  const auto wake_with = [&](const Result<void>& written) {
    written.value();
    std::string names = std::exchange(woken, "");
    std::ranges::sort(names);
    return names;
  };
  const auto listen = [&] {
    for (char name = '0'; ChangeStream & stream : streams) {
      internal::ChangeReader& reader = internal::ChangeReader::Of(stream);
      do {
        while (reader.Poll().value()) {
        }
      } while (!reader.signal().Listen([&woken, name] { woken += name; }));
      ++name;
    }
  };
  for (const char* prefix : {"", "a", "ab", "ab", "b"}) {
    streams.push_back(Since(orders_, {.prefix = prefix, .wait = kNoLimit}));
  }
  listen();
  EXPECT_EQ(wake_with(database_.Put("ab", "")), "01234");  // They advance their sequences.
  listen();
  EXPECT_EQ(wake_with(database_.Put("ab", "")), "");
  EXPECT_EQ(wake_with(orders_.Put("a", "")), "01");
  listen();
  EXPECT_EQ(wake_with(orders_.Put("abc", "")), "0123");
  listen();
  EXPECT_EQ(wake_with(orders_.DeleteRange("aa", "b")), "0123");
  listen();
  EXPECT_EQ(wake_with(database_.DropKeyspace("orders")), "01234");
}

TEST(WatchedWrites, AStreamThatBeginsAmidOverlappingWritesIsWokenOnlyForThose) {
  WriteWatchers watchers;
  int wakes = 0;
  const auto watch = [&](std::uint64_t seen) {
    return watchers.Watch(&wakes, "own", seen, [&wakes] { ++wakes; });
  };
  const auto write = [&](std::uint64_t sequence, std::string_view key) {
    if (watchers.BeginBatch(sequence, sequence)) {
      watchers.MatchKey(key);
      watchers.EndBatch(sequence);
    }
  };
  write(1, "own");
  EXPECT_TRUE(watch(0));
  write(2, "other");
  EXPECT_EQ(watchers.QuietUntil(&wakes, 0), 0U);
  watchers.WakeDue();  // The first write is visible.
  EXPECT_FALSE(watch(1));
  write(3, "other");
  watchers.WakeDue();
  EXPECT_EQ(wakes, 1);
  write(4, "own");
  write(5, "other");
  watchers.WakeDue();
  EXPECT_EQ(wakes, 2);
  EXPECT_EQ(watchers.QuietUntil(&wakes, 1), 3U);
}

TEST_F(Watch, AQuietStreamOutlastsTheRetentionOfOtherKeys) {
  TestEngine engine;
  engine.Open({.keep_changes_for = 1h}).value();
  Database database = engine.Handle();
  database.Put("busy", "").value();
  const ChangeOptions options{.prefix = "quiet", .wait = kNoLimit};
  ChangeStream stream = database.ChangesSince(database.TakeSnapshot().sequence(), options).value();
  EXPECT_EQ(Show(internal::ChangeReader::Of(stream).Poll()), "");
  database.Put("busy", "").value();
  engine.scheduler().Advance(2h);
  database.Put("quiet", "").value();
  EXPECT_EQ(Show(stream.Next()), "/quiet;");
}

TEST_F(Watch, SkipsNoChangeAmongThoseOfOtherKeys) {
  constexpr int kChanges = 3'000;
  ChangeStream stream = Since(orders_, {.prefix = "own", .wait = kNoLimit});
  const std::jthread noise([&](const std::stop_token& stop) {
    for (int i = 0; i < 100'000 && !stop.stop_requested(); ++i) {
      orders_
          .Put("other", "", {.durability = i % 500 == 0 ? Durability::kDisk : Durability::kProcess})
          .value();
    }
  });
  const std::jthread writer([&] {
    for (int i = 0; i < kChanges; ++i) {
      orders_.Put("own" + std::to_string(i), "").value();
    }
  });
  for (int i = 0; i < kChanges; ++i) {
    ASSERT_EQ(Show(stream.Next()), "orders/own" + std::to_string(i) + ";");
  }
}

TEST_F(Watch, MissesNoWakeUpBesideAWriter) {
  ChangeStream stream = Since(orders_, {.prefix = "ping", .wait = kNoLimit});
  ChangeStream replies = Since(orders_, {.prefix = "pong", .wait = kNoLimit});
  constexpr int kRounds = 2'000;
  const std::jthread other([&] {
    for (int i = 0; i < kRounds; ++i) {
      EXPECT_EQ(Show(stream.Next()), "orders/ping;");
      orders_.Put("pong", "").value();
    }
  });
  for (int i = 0; i < kRounds; ++i) {
    orders_.Put("ping", "").value();
    EXPECT_EQ(Show(replies.Next()), "orders/pong;");
  }
}

TEST_F(Watch, AWaitEndsWithItsTimeAnInterruptOrAClose) {
  EXPECT_EQ(Show(Since(orders_, {.wait = 1ms}).Next()), "");
  ChangeStream stream = Since(orders_, {.wait = kNoLimit});
  EXPECT_EQ(Show(internal::ChangeReader::Of(stream).Next([] { return true; })),
            Name(ErrorCode::kUnavailable));
  auto next = StartWait(stream);
  stream.Close();
  EXPECT_EQ(next.get(), Name(ErrorCode::kClosed));
  stream = Since(orders_, {.wait = kNoLimit});
  next = StartWait(stream);
  database_.Close().value();
  EXPECT_EQ(next.get(), Name(ErrorCode::kClosed));
}

TEST_F(Watch, AReaderWaitsForItsWriter) {
  std::optional<Reader> reader = Reader::Open(directory_.path()).value();
  ChangeStream stream = Since(reader->database(), {.wait = kNoLimit});
  auto next = StartWait(stream);
  orders_.Put("k", "").value();
  EXPECT_EQ(next.get(), "orders/k;");
  next = StartWait(stream);
  reader.reset();
  EXPECT_EQ(next.get(), Name(ErrorCode::kClosed));
}

TEST_F(Watch, RefusesAWaitThatCannotEnd) {
  EXPECT_EQ(database_.ChangesSince(0, {.wait = -1ms}).error().code, ErrorCode::kInvalidArgument);
  const Database forgetful = Database::Open("forgetful", {.in_memory = true}).value();
  EXPECT_EQ(forgetful.ChangesSince(0, {.wait = 1s}).error().code, ErrorCode::kNotFound);
}

}  // namespace
}  // namespace firn::watch_test
