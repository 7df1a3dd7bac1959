// SPDX-License-Identifier: Apache-2.0
//
// Random writes, crashes and lost machines, on a store that fails, throttles, denies, delays and
// loses answers. Every restore must equal the model at its moment.
#include <algorithm>
#include <optional>
#include <vector>

#include "base/text/timestamp.h"
#include "engine/archive/archive_testing.h"
#include "engine/archive/variants_testing.h"
#include "engine/similar_values.h"

namespace firn::archive_testing::model {

struct State {
  ArchiveTime time;
  Content content;
  std::optional<ArchiveTime> recovered{};  // After an open: the time of the state that it found.
};

std::string Differences(const Content& found, const Content& expected) {
  const auto describe = [](const Content& content, const std::string& key) {
    return content.contains(key) ? std::to_string(content.at(key).size()) + " bytes" : "none";
  };
  Content both = found;
  both.insert(expected.begin(), expected.end());
  std::string text;
  for (const auto& [key, value] : both) {
    if (!found.contains(key) || !expected.contains(key) || expected.at(key) != value) {
      text += key + ": " + describe(found, key) + ", expected " + describe(expected, key) + "; ";
    }
  }
  return text;
}

class Scenario {
 public:
  explicit Scenario(std::uint64_t seed) : random_(seed), machine_(seed, seed % 3 == 0 ? 4 : 1) {
    machine_.options.keep_changes_for = seed % 5 == 0 ? 60s : 0s;
    machine_.options.compact_when_idle = false;
    machine_.always_dense = seed % 7 < 2;
    machine_.options.compression = seed % 7 == 1 ? Compression::kZstd : Compression::kDense;
    ArchiveSetup& setup = machine_.setup;
    setup.options.retention = seed % 2 == 0 ? 20s : 3600s;
    setup.options.local_bytes_max = seed % 4 < 2 ? 1 << 20 : 0;
    setup.options.backlog_bytes_max = 32 << 10;
    setup.pace = {.base_interval = 3s,
                  .base_log_bytes = 64 << 10,
                  .pieces_per_flush = 8,
                  .collection_interval = 5s,
                  .backlog_memory_bytes = 8 << 10};
    if (seed % 3 == 1) {
      UseKey(machine_);
    }
  }

  void Go(int steps) {
    ASSERT_ARCHIVE_OK(machine_.Open());
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    Record();
    for (int step = 0; step < steps && !::testing::Test::HasFailure(); ++step) {
      Step();
      if (step % 25 == 24) {
        CheckSomeMoments();
      }
    }
    Heal();
    ASSERT_ARCHIVE_OK(machine_.database.SyncArchive());
    EXPECT_EQ(machine_.Status().lag, 0ms);
    const Result<Content> newest = machine_.Restore();
    ASSERT_ARCHIVE_OK(newest);
    EXPECT_EQ(Differences(*newest, model_), "");
    EXPECT_EQ(machine_.database.GetStatistics().damaged_tables, 0U);
    ASSERT_ARCHIVE_OK(machine_.Close());
    machine_.store->ApplyDelayed();
    const Result<ArchiveReport> report = machine_.Verify();
    ASSERT_ARCHIVE_OK(report);
    EXPECT_TRUE(report->damage.empty()) << report->damage.front().Describe();
    EXPECT_GT(moments_checked_, 0);
    if (machine_.always_dense) {
      EXPECT_GT(machine_.dense_files->Of(machine_.options.compression), 0U);
    }
  }

 private:
  std::string SomeKey() { return KeyOf(random_.Below(400)); }
  std::string SomeValue() {
    if (machine_.always_dense) {
      return SimilarValue(random_.Below(1'000'000), random_.Below(random_.OneIn(3) ? 6'000 : 500));
    }
    return NoiseOf(random_.Next(), random_.OneIn(3) ? 600 + random_.Below(12'000) : 20);
  }

  void Record() {
    history_.push_back({machine_.Now(), model_});
    machine_.scheduler->Advance(1ms);
  }

  void Heal() { machine_.store->ClearFaults(); }

  void ChangeFaults() {
    Heal();
    const unsigned rate = random_.OneIn(3) ? 0 : 8;
    machine_.store->SetFaultRates({.fail = rate, .lose_answer = rate, .delay = rate});
    machine_.store->SetUnreachable(random_.OneIn(4));
    const auto request = static_cast<StoreRequest>(random_.Below(4));
    random_.OneIn(4) ? machine_.store->Deny(request)
                     : machine_.store->Throttle(request, random_.Below(6));
  }

  void Step() {
    const std::uint64_t choice = random_.Below(100);
    if (choice < 60) {
      Write();
    } else if (choice < 62) {
      LoadAmidOtherSteps();
    } else if (choice < 80) {
      machine_.Run(std::chrono::milliseconds(random_.Below(2500)));
    } else if (choice < 84) {
      ChangeFaults();
    } else if (choice < 86) {
      const auto compacted = machine_.database.CompactRange();
      ASSERT_TRUE(compacted || compacted.error().code == ErrorCode::kUnavailable)
          << compacted.error().Describe();
    } else if (choice < 90) {
      archived_ = machine_.database.SyncArchive(3s) ? history_.size() - 1 : archived_;
    } else if (choice < 93) {
      Read();
    } else if (choice < 95) {
      archived_ = machine_.Close() ? history_.size() - 1 : archived_;
      Reopen(history_.size() - 1);
    } else {
      CrashSomewhere();
    }
  }

  void Write() {
    Database& database = machine_.database;
    const std::uint64_t choice = random_.Below(100);
    if (choice < 3) {
      BulkLoad load = database.BeginBulkLoad().value();
      Content loaded;
      for (std::uint64_t key = random_.Below(400), end = key + 20; key < end; ++key) {
        ASSERT_ARCHIVE_OK(load.Put(KeyOf(key), loaded[KeyOf(key)] = SomeValue()));
      }
      Finish(load, std::move(loaded));
    } else if (choice < 6) {
      const std::uint64_t first = random_.Below(400);
      ASSERT_ARCHIVE_OK(database.DeleteRange(KeyOf(first), KeyOf(first + 10)));
      model_.erase(model_.lower_bound(KeyOf(first)), model_.lower_bound(KeyOf(first + 10)));
    } else if (choice < 12) {
      if (Result<Database> keyspace = database.Keyspace("side")) {
        Record();
        const std::string key = SomeKey();
        ASSERT_ARCHIVE_OK(keyspace->Put(key, model_["side/" + key] = SomeValue()));
      }
    } else {
      WriteBatch batch;
      for (std::uint64_t count = 1 + random_.Below(8); count > 0; --count) {
        const std::string key = SomeKey();
        if (random_.OneIn(8)) {
          batch.Delete(key);
          model_.erase(key);
        } else if (random_.OneIn(6)) {
          batch.Append(key, "+");
          model_[key] += "+";
        } else {
          batch.Put(key, model_[key] = SomeValue());
        }
      }
      ASSERT_ARCHIVE_OK(database.Write(batch));
    }
    Record();
  }

  // The load exceeds the local limit, so its tables leave the disk before it ends. No other step
  // writes its keys.
  void LoadAmidOtherSteps() {
    BulkLoad load = machine_.database.BeginBulkLoad().value();
    Content loaded;
    for (std::uint64_t key = 400; key < 500; ++key) {
      ASSERT_ARCHIVE_OK(load.Put(KeyOf(key), loaded[KeyOf(key)] = NoiseOf(random_.Next(), 12'000)));
      const std::uint64_t choice = random_.Below(300);
      if (choice == 0) {
        return;  // Discards the load.
      }
      if (choice == 1) {
        return CrashSomewhere();
      }
      if (choice < 5) {
        ChangeFaults();
      } else if (choice < 10) {
        Write();
      } else if (choice < 20) {
        machine_.Run(500ms);
      }
    }
    Finish(load, std::move(loaded));
    Record();
    if (random_.OneIn(4)) {
      CrashSomewhere();
    }
  }

  // A load that must rewrite its tables reads the cold ones.
  void Finish(BulkLoad& load, Content loaded) {
    if (const Result<void> finished = load.Finish(); !finished) {
      ASSERT_EQ(finished.error().code, ErrorCode::kUnavailable) << finished.error().Describe();
      ASSERT_GT(machine_.setup.options.local_bytes_max, 0U);
      return;
    }
    loaded.merge(model_);
    model_ = std::move(loaded);
  }

  void Read() {
    for (int count = 0; count < 20; ++count) {
      const std::string key = SomeKey();
      const auto value = machine_.database.Get(key);
      if (!value) {
        ASSERT_EQ(value.error().code, ErrorCode::kUnavailable) << value.error().Describe();
      } else {
        ASSERT_TRUE(*value == (model_.contains(key) ? std::optional(model_[key]) : std::nullopt));
      }
    }
  }

  void CrashSomewhere() {
    const std::uint64_t kind = random_.Below(3);
    CrashAtStep(machine_, random_.Below(40), 1500ms, [&] {
      return kind == 0   ? machine_.memory->CloneAfterKill()
             : kind == 1 ? machine_.memory->CloneAfterPowerLoss(random_)
                         : std::make_shared<MemoryFileSystem>();
    });
    if (kind != 0) {
      machine_.scheduler->manual_clock().Reboot();
    }
    Reopen(kind == 0 ? history_.size() - 1 : kind == 1 ? opened_ : archived_, kind == 2);
  }

  // The database must have one of the states from `oldest` on.
  void Reopen(std::size_t oldest, bool is_new_machine = false) {
    Heal();
    ASSERT_ARCHIVE_OK(machine_.Open());
    const Result<Content> content = ContentOf(machine_.database);
    ASSERT_ARCHIVE_OK(content);
    const auto found =
        std::find_if(history_.begin() + static_cast<std::ptrdiff_t>(oldest), history_.end(),
                     [&](const State& state) { return state.content == *content; });
    ASSERT_NE(found, history_.end());
    const ArchiveTime recovered = found->time;
    if (is_new_machine) {  // It continues the history without the writes that were lost.
      history_.erase(found + 1, history_.end());
    }
    model_ = *content;
    ASSERT_ARCHIVE_OK(machine_.database.Sync());
    opened_ = history_.size();
    machine_.scheduler->Advance(1ms);
    Record();
    history_.back().recovered = recovered;
  }

  // A span continues across a power loss that took only writes of which the archive has none. Like
  // the database, it then lacks them.
  const Content& ExpectedIn(const HistorySpan& span, const State& state) const {
    const auto open = std::ranges::find_if(history_, [&state](const State& other) {
      return other.recovered && other.time > state.time;
    });
    const bool is_lost = open != history_.end() && *open->recovered < state.time &&
                         open->time.time_since_epoch() <= span.last.time;
    return is_lost ? open->content : state.content;
  }

  void CheckSomeMoments() {
    const auto spans = machine_.History();
    ASSERT_ARCHIVE_OK(spans);
    for (int count = 0; count < 3; ++count) {
      const State& state =
          history_[history_.size() - 1 - random_.Below(std::min(history_.size(), 60UL))];
      const UnixTime time = state.time.time_since_epoch();
      // A span may end amid a millisecond, as it does in a bulk load.
      if (time > spans->back().last.time ||
          std::ranges::any_of(*spans, [time](const auto& it) { return it.last.time == time; })) {
        continue;
      }
      const auto span = std::ranges::find_if(*spans, [time](const HistorySpan& it) {
        return it.first.time <= time && time <= it.last.time;
      });
      const Result<Content> restored =
          machine_.Restore({.time = state.time},
                           random_.OneIn(2) ? RestoredTables::kCold : RestoredTables::kDownloaded,
                           machine_.store->Clone());
      if (span != spans->end()) {
        ASSERT_ARCHIVE_OK(restored);
        ASSERT_EQ(Differences(*restored, ExpectedIn(*span, state)), "")
            << "at " << text::Timestamp(time);
        ++moments_checked_;
      } else {
        ASSERT_FALSE(restored);
        ASSERT_EQ(restored.error().code, ErrorCode::kNotFound) << restored.error().Describe();
      }
    }
  }

  Random random_;
  TestArchive machine_;
  Content model_;
  std::vector<State> history_;
  std::size_t archived_ = 0;  // The newest state that the archive is known to have.
  std::size_t opened_ = 0;    // The newest state that is known to be on the disk.
  int moments_checked_ = 0;
};

class ArchiveModel : public ::testing::TestWithParam<int> {};

TEST_P(ArchiveModel, EveryRestoreEqualsTheModelAtItsMoment) {
  Scenario(static_cast<std::uint64_t>(GetParam())).Go(300);
}

INSTANTIATE_TEST_SUITE_P(FewSeeds, ArchiveModel, ::testing::Range(0, 4));
INSTANTIATE_TEST_SUITE_P(ManySeeds, ArchiveModel, ::testing::Range(4, 100));

}  // namespace firn::archive_testing::model
