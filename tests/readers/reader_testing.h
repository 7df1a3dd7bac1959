// SPDX-License-Identifier: Apache-2.0
//
// A reader in a simulated environment of its own, on the files of a TestEngine.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "db/follow/directory_source.h"
#include "db/open_reader.h"
#include "engine/engine_testing.h"
#include "engine/script_runner.h"
#include "firn/reader.h"

namespace firn {

class TestReader {
 public:
  explicit TestReader(std::shared_ptr<MemoryFileSystem> memory)
      : files_(std::make_shared<FaultyFileSystem>(std::move(memory))) {}

  Result<void> Open(const Options& options, const ReaderOptions& reader_options = {}) {
    FIRN_TRY_ASSIGN(engine_,
                    OpenReader({MakeDirectorySource(files_, kTestDirectory), kTestDirectory},
                               scheduler_, options, reader_options));
    reader_ = Reader(engine_);
    return {};
  }

  Result<void> CatchUp() {
    Result<void> caught_up = reader_.CatchUp();
    scheduler_->RunUntilIdle();
    return caught_up;
  }
  // Lets the timer fire `times` times.
  void Poll(int times = 1) {
    scheduler_->Advance(times * ReaderOptions().poll_interval);
    scheduler_->RunUntilIdle();
  }

  bool is_open() const { return engine_ != nullptr; }
  Reader& reader() { return reader_; }
  Database& database() { return reader_.database(); }
  Engine& engine() { return *engine_; }
  FaultyFileSystem& files() { return *files_; }

 private:
  const std::shared_ptr<FaultyFileSystem> files_;
  const std::shared_ptr<SteppedScheduler> scheduler_ = std::make_shared<SteppedScheduler>(1);
  std::shared_ptr<Engine> engine_;
  Reader reader_;
};

// Follows a script, and checks each state against its history.
class ScriptReader {
 public:
  explicit ScriptReader(ScriptRunner& runner)
      : runner_(runner), reader_(runner.engine().shared_memory()) {
    runner.ExpectReaders();
  }

  // Opens the reader or catches up. Even after an error, it must show a prefix.
  Result<void> Follow() {
    const History& history = runner_.history();
    Result<void> followed = reader_.is_open() ? reader_.CatchUp() : reader_.Open(runner_.options());
    if (!reader_.is_open()) {
      return followed;
    }
    const History::Bounds due =
        runner_.options().wal ? history.AfterKill() : history.AfterPowerLoss();
    const std::size_t least = followed ? std::max(seen_, due.least) : seen_;
    FIRN_TRY_ASSIGN(const History::Content content, ReadAll(reader_.engine()));
    EXPECT_TRUE(history.PrefixThatGives(content, {least, due.most}).has_value())
        << "the reader's content is that of no prefix of " << least << " to " << due.most;
    seen_ = least;
    return followed;
  }

  TestReader& reader() { return reader_; }

 private:
  ScriptRunner& runner_;
  TestReader reader_;
  std::size_t seen_ = 0;
};

}  // namespace firn
