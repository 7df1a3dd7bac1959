// SPDX-License-Identifier: Apache-2.0
//
// Tests an exhausted thread limit, as in a container. An open database needs no more threads, and a
// failed open reports the cause.
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <functional>
#include <stdexcept>
#include <string>

#include "base/child_process_testing.h"
#include "base/platform_testing.h"
#include "env/testing/temporary_directory.h"
#include "env/thread_scheduler.h"
#include "firn/database.h"

namespace firn::thread_limit_test {
namespace {

constexpr int kCannotTry = 77;

// The thread limit does not apply to root.
void BecomeNobody() {
  constexpr uid_t kNobody = 65534;
  if (::geteuid() == 0 && ::setuid(kNobody) != 0) {
    ::_exit(kCannotTry);
  }
}

void ForbidThreads() {
  const rlimit none = {0, 0};
  FIRN_CHECK(::setrlimit(RLIMIT_NPROC, &none) == 0);
}

class WithoutThreads : public testing::Test {
 protected:
  WithoutThreads() { ::chmod(directory_.path().c_str(), 0777); }

  void SetUp() override {
    FIRN_SKIP_IF_EMULATED("fails when the child of a threaded process starts a thread");
  }

  void Run(const std::function<bool()>& run) {
    const int code = RunInChild([&] {
      BecomeNobody();
      return run() ? kRight : kWrong;
    });
    if (code == kCannotTry) {
      GTEST_SKIP() << "this process cannot become another user";
    }
    EXPECT_EQ(code, kRight);
  }

  TemporaryDirectory directory_;
  const std::string path_ = directory_ / "db";
};

TEST_F(WithoutThreads, OpenReportsTheCause) {
  Run([&] {
    ForbidThreads();
    const Result<Database> database = Database::Open(path_);
    return Expect(!database && database.error().code == ErrorCode::kIo &&
                      database.error().context.find("start a thread") != std::string::npos,
                  database ? "it opened" : database.error().Describe());
  });
}

TEST_F(WithoutThreads, ALaneThatCannotStartDoesNotAbort) {
  Run([] {
    ForbidThreads();
    try {
      MakeThreadScheduler()->OpenLane({.name = "lane"});
    } catch (const std::runtime_error& error) {
      return std::string(error.what()).find("start a thread") != std::string::npos;
    }
    return false;
  });
}

TEST_F(WithoutThreads, AnOpenDatabaseCanWriteFlushCompactAndClose) {
  Run([&] {
    Options options;
    options.memory_budget_bytes = 4 << 20;
    options.durability = Durability::kProcess;
    options.memtable_bytes = 256 << 10;
    options.level0_tables_max = 2;
    Result<Database> database = Database::Open(path_, options);
    ForbidThreads();
    bool is_right = ExpectValue(database, "open");
    for (int number = 0; is_right && number < 5'000; ++number) {
      is_right = ExpectValue(database->Put(std::to_string(number), std::string(1'000, 'v')), "put");
    }
    return is_right && ExpectValue(database->CompactRange(), "compact") &&
           ExpectValue(database->Get("0"), "get") && ExpectValue(database->Close(), "close");
  });
}

}  // namespace
}  // namespace firn::thread_limit_test
