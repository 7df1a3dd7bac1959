// SPDX-License-Identifier: Apache-2.0
//
// A reader beside a random writer that uses every kind of write. Each runs between the file
// operations of the other. The reader must always equal the model after some number of writes that
// never decreases, and its snapshots and iterators must never change.
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "base/hash.h"
#include "engine/run_testing.h"
#include "readers/reader_testing.h"

namespace firn::reader_model_test {
namespace {

using Rows = std::map<std::string, std::string>;
using State = std::map<std::string, Rows>;  // By keyspace; "" is the database itself.

std::uint64_t DigestOf(const State& state) {
  std::uint64_t digest = 0;
  const auto add = [&digest](std::string_view text) { digest = digest * 31 + Hash64(text); };
  for (const auto& [name, rows] : state) {
    add("keyspace " + name);
    for (const auto& [key, value] : rows) {
      add(key);
      add(value);
    }
  }
  return digest;
}

Rows RowsOf(Iterator& iterator) {
  Rows rows;
  for (iterator.SeekToFirst(); iterator.valid(); iterator.Next()) {
    rows.emplace(iterator.key(), iterator.value());
  }
  iterator.status().value();
  return rows;
}

Rows RowsOf(const Database& database, const Snapshot* snapshot = nullptr) {
  Iterator iterator = database.NewIterator({.snapshot = snapshot});
  return RowsOf(iterator);
}

class ReaderRun {
 public:
  explicit ReaderRun(std::uint64_t seed) : random_(seed), writer_(seed) {
    options_.memtable_bytes = std::size_t{4 << 10} << random_.Below(6);
    options_.wal = !random_.OneIn(8);
    options_.wal_append = random_.OneIn(2) ? WalAppend::kWrite : WalAppend::kMapped;
    options_.keep_changes_for = std::chrono::hours(random_.OneIn(5) ? 1 : 0);
    options_.callbacks.merge = [](std::string_view, std::optional<std::string_view> value,
                                  std::string_view operand) {
      return std::string(value.value_or("none")).append("|").append(operand);
    };
    writer_.set_manifest_bytes_max(4 << 10);
    OpenWriter();
    Options own = options_;
    own.memtable_bytes = std::size_t{4 << 10} << random_.Below(6);
    own.memory_budget_bytes = 8 << 20;
    reader_.Open(own).value();
    reader_.files().SetHook([this](const Operation&) {
      if (!is_writing_ && random_.OneIn(12)) {
        for (std::uint64_t left = 1 + random_.Below(random_.OneIn(10) ? 30 : 3); left > 0; --left) {
          StepWriter();
        }
      }
    });
  }
  ~ReaderRun() { writer_.files().SetHook(nullptr); }

  void Run(std::size_t writes) {
    while (digests_.size() < writes && !testing::Test::HasFailure()) {
      if (random_.OneIn(200)) {
        pace_ = std::uint64_t{4} << random_.Below(7);
      }
      random_.OneIn(pace_) ? StepReader() : StepWriter();
    }
    reader_.files().SetHook(nullptr);
    database_.Flush().value();
    reader_.CatchUp().value();
    EXPECT_TRUE(Read() == state_);
    reader_.database().Verify().value();
  }

 private:
  struct Held {
    Snapshot snapshot;
    Iterator iterator;
    Rows rows;
  };

  void OpenWriter() {
    writer_.files().SetHook([this](const Operation&) {
      if (!is_reading_ && reader_.is_open() && random_.OneIn(3 * pace_)) {
        StepReader();
      }
    });
    writer_.Open(options_).value();
    database_ = writer_.Handle();
  }

  void StepWriter() {
    is_writing_ = true;
    const std::uint64_t draw = random_.Below(400);
    if (draw < 300) {
      WriteBatchOfAllKinds();
    } else if (draw < 370) {
      writer_.scheduler().RunOne();
    } else if (draw < 378) {
      writer_.scheduler().Advance(std::chrono::milliseconds(random_.Below(1'500)));
    } else if (draw < 386) {
      CreateOrDropKeyspace();
    } else if (draw < 390) {
      Load();
    } else if (draw < 394) {
      database_.Flush().value();
      due_ = digests_.size() - 1;
    } else if (draw < 396) {
      database_.CompactRange().value();
    } else {
      database_ = {};
      options_.wal&& random_.OneIn(2) ? writer_.CrashInPlace() : writer_.Close().value();
      OpenWriter();
    }
    due_ = options_.wal ? digests_.size() - 1 : due_;
    is_writing_ = false;
  }

  std::string DrawKey() { return "key" + std::to_string(10 + random_.Below(30)); }
  std::string DrawValue() {
    const std::size_t bytes = random_.OneIn(200) ? 70'000 : random_.OneIn(10) ? 900 : 30;
    return std::to_string(digests_.size()) + std::string(random_.Below(bytes), 'v');
  }
  State::iterator DrawKeyspace() {
    return std::next(state_.begin(), static_cast<std::ptrdiff_t>(random_.Below(state_.size())));
  }
  // Call before the write, which the reader may see before it returns.
  void NoteState() { digests_.push_back(DigestOf(state_)); }

  void WriteBatchOfAllKinds() {
    WriteBatch batch;
    for (std::uint64_t left = 1 + random_.Below(4); left > 0; --left) {
      auto& [name, rows] = *DrawKeyspace();
      name.empty() ? batch.For(database_) : batch.For(database_.Keyspace(name).value());
      AddOperation(batch, rows);
    }
    NoteState();
    database_.Write(batch).value();
  }

  void AddOperation(WriteBatch& batch, Rows& rows) {
    const std::string key = DrawKey();
    switch (random_.Below(16)) {
      case 0:
      case 1:
        batch.Delete(key);
        rows.erase(key);
        break;
      case 2: {
        const std::string upper = std::max(key, DrawKey());
        batch.DeleteRange(key, upper);
        rows.erase(rows.lower_bound(key), rows.lower_bound(upper));
        break;
      }
      case 3:
      case 4:
        batch.Append(key, "+");
        rows[key] += "+";
        break;
      case 5:
        batch.Merge(key, "m");
        rows[key] = (rows.contains(key) ? rows[key] : "none") + "|m";
        break;
      case 6:
      case 7:
        batch.Add("counter", 1);
        rows["counter"] = std::to_string(std::atoi(rows["counter"].c_str()) + 1);
        break;
      default: batch.Put(key, rows[key] = DrawValue());
    }
  }

  void CreateOrDropKeyspace() {
    const std::string name = "space" + std::to_string(random_.Below(3));
    const bool exists = state_.erase(name) > 0;
    if (!exists) {
      state_[name] = {};
    }
    NoteState();
    exists ? database_.DropKeyspace(name).value() : void(database_.Keyspace(name).value());
  }

  void Load() {
    auto& [name, rows] = *DrawKeyspace();
    BulkLoad load = name.empty() ? database_.BeginBulkLoad().value()
                                 : database_.Keyspace(name)->BeginBulkLoad().value();
    for (std::uint64_t number = 10 + random_.Below(30); number < 40; number += 3) {
      const std::string key = "key" + std::to_string(number);
      load.Put(key, rows[key] = DrawValue()).value();
    }
    NoteState();
    load.Finish().value();
  }

  void StepReader() {
    is_reading_ = true;
    std::size_t least = seen_;
    if (random_.OneIn(2)) {
      least = std::max(least, due_);
      reader_.CatchUp().value();
    } else {
      reader_.Poll();
      const std::optional<Error> error = reader_.reader().GetStatus().error;
      EXPECT_FALSE(error.has_value()) << error->Describe();
    }
    const State state = Read();
    const auto found = std::find(digests_.begin() + static_cast<std::ptrdiff_t>(least),
                                 digests_.end(), DigestOf(state));
    EXPECT_TRUE(found != digests_.end())
        << "the reader equals no state from " << least << " to " << digests_.size() - 1;
    seen_ = found != digests_.end() ? static_cast<std::size_t>(found - digests_.begin()) : seen_;
    CheckPointReads(state.at(""), nullptr);
    CheckHeld(state.at(""));
    is_reading_ = false;
  }

  State Read() {
    const Database& database = reader_.database();
    State state = {{"", RowsOf(database)}};
    for (const std::string& name : database.Keyspaces().value()) {
      state[name] = RowsOf(database.Keyspace(name).value());
    }
    return state;
  }

  void CheckPointReads(const Rows& rows, const Snapshot* snapshot) {
    const std::string key = DrawKey();
    const std::vector<std::string_view> keys = {key, "counter"};
    const auto values = reader_.database().MultiGet(keys, {.snapshot = snapshot}).value();
    for (std::size_t i = 0; i < keys.size(); ++i) {
      const auto row = rows.find(std::string(keys[i]));
      const auto expected = row == rows.end() ? std::nullopt : std::optional(row->second);
      EXPECT_EQ(values[i], expected) << keys[i];
      EXPECT_EQ(reader_.database().Get(keys[i], {.snapshot = snapshot}).value(), expected);
    }
  }

  void CheckHeld(const Rows& rows) {
    const Database& database = reader_.database();
    if (random_.OneIn(4)) {
      held_.push_back({database.TakeSnapshot(), database.NewIterator(), rows});
    }
    if (held_.size() > 3) {
      Held& held = held_.front();
      EXPECT_TRUE(RowsOf(held.iterator) == held.rows);
      EXPECT_TRUE(RowsOf(database, &held.snapshot) == held.rows);
      CheckPointReads(held.rows, &held.snapshot);
      held_.pop_front();
    }
  }

  Random random_;
  Options options_ = SmallOptions();
  TestEngine writer_;
  Database database_;
  TestReader reader_{writer_.shared_memory()};
  State state_ = {{"", {}}};
  std::vector<std::uint64_t> digests_ = {DigestOf(state_)};  // After each write.
  std::size_t due_ = 0;   // The state that a reader has after catching up, at least.
  std::size_t seen_ = 0;  // The oldest state that the reader may have.
  std::uint64_t pace_ = 8;
  bool is_writing_ = false;
  bool is_reading_ = false;
  std::deque<Held> held_;
};

TEST(ReaderModel, AlwaysEqualsTheModelAfterSomePrefix) {
  ForSeeds(1, 120, [](std::uint64_t seed) { ReaderRun(seed).Run(800); });
}

TEST(ReaderModelSoak, AlwaysEqualsTheModelAfterSomePrefix) {
  Soak(1'000, [](std::uint64_t seed) { ReaderRun(seed).Run(3'000); });
}

}  // namespace
}  // namespace firn::reader_model_test
