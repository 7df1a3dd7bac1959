// SPDX-License-Identifier: Apache-2.0
//
// The asynchronous stream of changes. The tests of the Python package have real members.
#include "db/async/change_cursor.h"

#include <gtest/gtest.h>
#include <poll.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "db/async/job_age.h"
#include "db/async/loop.h"
#include "db/open_remote.h"
#include "db/remote/connection_testing.h"

namespace firn::async::change_cursor_test {
namespace {

using namespace std::chrono_literals;

class AsyncChanges : public ::testing::Test {
 protected:
  std::shared_ptr<ChangeCursor> Watch() const {
    return std::make_shared<ChangeCursor>(
        ShareHandle(database_), 0,
        ChangeOptions{.prefix = "k", .wait = std::chrono::milliseconds::max()});
  }
  // A semicolon ends the outcome of each read.
  CallId Read(const std::shared_ptr<ChangeCursor>& cursor) {
    return loop_->Start(ChangeCursor::Read(cursor), [this](const Result<ChangeBatch>& batch) {
      if (!batch) {
        outcomes_ += std::string(Name(batch.error().code)) + ";";
        return;
      }
      for (const CopiedChange& change : batch->changes) {
        outcomes_ += change.key;
      }
      outcomes_ += ";";
      sequence_ = batch->sequence;
    });
  }
  std::string RunAll() {
    loop_->Run();
    return std::exchange(outcomes_, {});
  }
  // Returns once the only read has opened its stream, found no change, and begun to wait.
  void RunUntilWaiting() {
    loop_->RunDue();
    for (pollfd due{.fd = loop_->descriptor(), .events = POLLIN, .revents = 0};
         loop_->AwaitJobs(1min), ::poll(&due, 1, 0) == 1;) {
      loop_->RunDue();
    }
    ASSERT_EQ(outcomes_, "");
  }
  static std::string Failed(ErrorCode code) { return std::string(Name(code)) + ";"; }

  std::string outcomes_;
  std::uint64_t sequence_ = 0;
  Database database_ =
      Database::Open("changes", {.in_memory = true, .keep_changes_for = 1h}).value();
  const std::shared_ptr<Loop> loop_ = Loop::New().value();
};

TEST_F(AsyncChanges, AWaitEndsWithAChangeItsTimeOrACancellation) {
  const auto cursor = Watch();
  Read(cursor);
  cursor->EndWait();
  EXPECT_EQ(RunAll(), ";");
  Read(cursor);
  RunUntilWaiting();
  database_.Put("other", "").value();
  cursor->EndWait();
  EXPECT_EQ(RunAll(), ";");
  EXPECT_EQ(sequence_, database_.TakeSnapshot().sequence());
  const CallId cancelled = Read(cursor);
  RunUntilWaiting();
  loop_->Cancel(cancelled);
  EXPECT_EQ(RunAll(), Failed(CancelledCall().code));
  Read(cursor);
  RunUntilWaiting();
  database_.Put("k1", "").value();
  EXPECT_EQ(RunAll(), "k1;");
}

TEST_F(AsyncChanges, ACloseEndsTheReadsInFlight) {
  const std::string closed = Failed(ErrorCode::kClosed);
  for (const bool has_begun : {false, true}) {
    const auto cursor = Watch();
    Read(cursor);
    if (has_begun) {
      RunUntilWaiting();
    }
    Read(cursor);
    cursor->Close();
    EXPECT_EQ(RunAll(), closed + closed);
  }
  Read(Watch());
  RunUntilWaiting();
  database_.Close().value();
  EXPECT_EQ(RunAll(), closed);
}

// Its second call fails, as the call of a cancelled job does.
class FailsOnce final : public remote::ScriptedConnection {
 public:
  Result<remote::ChangePage> Changes(const remote::ChangePosition& after) override {
    age = JobAge::OfThisThread();
    if (++calls_ == 2) {
      return CancelledCall();
    }
    remote::ChangePage page{.revision = after.revision + 1};
    if (calls_ == 1) {
      page.changes.push_back({.revision = page.revision, .mutation = {.key = "k1"}});
    }
    return page;
  }

  std::chrono::nanoseconds age{0};

 private:
  int calls_ = 0;
};

TEST_F(AsyncChanges, AnErrorAfterSomeChangesDoesNotFailTheNextRead) {
  const auto cluster = std::make_shared<FailsOnce>();
  const Database remote =
      DatabaseOf(std::make_shared<remote::RemoteDatabase>(remote::RemoteDatabase::Setup{
          .connection = cluster, .clock = std::make_shared<ManualClock>()}));
  const auto cursor = std::make_shared<ChangeCursor>(ShareHandle(remote), 0, std::nullopt);
  Read(cursor);
  Read(cursor);
  EXPECT_EQ(RunAll(), "k1;;");
  EXPECT_GT(cluster->age, 0ns);  // The wait for a worker counts towards the timeout.
}

}  // namespace
}  // namespace firn::async::change_cursor_test
