// SPDX-License-Identifier: Apache-2.0
// A state machine that can crash and replay its log, and helpers that build entries.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "engine/engine_testing.h"
#include "etcd/command.h"
#include "replica/state/state_machine.h"
#include "wal/operations.h"

namespace firn {

inline const ReplicaState kInitial{.index = {1},
                                   .term = {1},
                                   .membership = {.voters = {{1}}, .learners = {}},
                                   .members = {{{1}, {"uuid", "localhost:1", "localhost:2"}}},
                                   .largest_node = {1},
                                   .clock_ms = 0,
                                   .checksum = 0,
                                   .min_log_segment = {1}};

inline Options ReplicaOptions() {
  Options options = SmallOptions();
  options.wal = false;
  return options;
}

inline std::string PutOf(std::string_view key, std::string_view value) {
  std::string operations;
  EncodePut(operations, key, value);
  return operations;
}

class Replayer {
 public:
  explicit Replayer(std::uint64_t seed = 1, Options options = ReplicaOptions())
      : options_(std::move(options)), engine_(seed) {
    Open();
  }

  StateMachine& machine() { return *machine_; }
  Engine& engine() { return engine_.engine(); }
  SteppedScheduler& scheduler() { return engine_.scheduler(); }
  FaultyFileSystem& files() { return engine_.files(); }

  std::vector<Outcome> Apply(const LogEntry& entry) {
    while (!machine_->HasRoom()) {
      engine_.scheduler().RunOne();
    }
    if (engine_.scheduler().pending() > 0 && entry.index.value % 3 == 0) {
      engine_.scheduler().RunOne();
    }
    return machine_->Apply(entry).value().outcomes;
  }

  // Loses power, then replays the unflushed entries.
  void Crash(const std::vector<LogEntry>& log, Random& random) {
    machine_.reset();
    engine_.CrashByPowerLoss(random);
    Open();
    for (const LogEntry& entry : log) {
      if (entry.index > machine_->state().index) {
        Apply(entry);
      }
    }
  }

  std::map<std::string, std::string> Content() {
    std::map<std::string, std::string> content;
    Iterator all = engine().NewIterator({});
    for (all.SeekToFirst(); all.valid(); all.Next()) {
      content.emplace(all.key(), all.value());
    }
    EXPECT_TRUE(all.status());
    return content;
  }

 private:
  void Open() {
    engine_.set_retention([](const AppliedPoint& applied) -> Result<Retention> {
      return applied.state.empty() ? Retention{}
                                   : RetentionOf(DecodeReplicaState(applied.state).value());
    });
    engine_.Open(options_).value();
    machine_ = StateMachine::Open(engine_.engine().shared_from_this(), kInitial).value();
  }

  Options options_;
  TestEngine engine_;
  std::unique_ptr<StateMachine> machine_;
};

// Makes entries with consecutive indexes.
class LogWriter {
 public:
  LogEntry Group(const std::vector<Command>& commands, std::uint64_t elapsed_ms = 0) {
    GroupBuilder builder({.proposal = ++proposal_, .elapsed_ms = elapsed_ms});
    for (const Command& command : commands) {
      builder.Add(command);
    }
    return {.term = {1}, .index = {++index_}, .kind = EntryKind::kData, .data = builder.Take()};
  }
  std::uint64_t revision(std::uint64_t ordinal = 0) const { return index_ << 16 | ordinal; }

 private:
  std::uint64_t index_ = 1;
  std::uint64_t proposal_ = 0;
};

inline Command WriteOf(std::string_view operations, RequestTag tag = {}, Condition condition = {}) {
  return {
      .kind = Command::Kind::kWrite, .tag = tag, .condition = condition, .operations = operations};
}

// The changes that enable authentication.
inline std::vector<etcd::ChangeAuth> EnablingUsers() {
  return {{.kind = etcd::ChangeAuth::Kind::kAddUser, .name = "root", .text = "hash"},
          {.kind = etcd::ChangeAuth::Kind::kGrantRole, .name = "root", .text = "root"},
          {.kind = etcd::ChangeAuth::Kind::kEnable, .text = "secret"}};
}

class StateMachineTest : public testing::Test {
 protected:
  Outcome ApplyOne(const Command& command, std::uint64_t elapsed_ms = 0) {
    const std::vector<Outcome> outcomes = replica_.Apply(log_.Group({command}, elapsed_ms));
    EXPECT_EQ(outcomes.size(), 1u);
    return outcomes.at(0);
  }
  std::uint64_t OpenSession() {
    const Outcome opened = ApplyOne({.kind = Command::Kind::kOpenSession});
    EXPECT_EQ(opened.code, Outcome::Code::kApplied);
    return opened.revision;
  }
  std::optional<std::string> Get(std::string_view key) {
    return replica_.engine().Get(key, {}).value().value;
  }

  Replayer replica_;
  LogWriter log_;
};

}  // namespace firn
