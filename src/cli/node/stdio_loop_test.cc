// SPDX-License-Identifier: Apache-2.0
//
// Tests the loop over real pipes. They are filled in advance, so no thread or process is needed.
#include "cli/node/stdio_loop.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <string>
#include <vector>

#include "base/check.h"
#include "cli/node/node_testing.h"

namespace firn::node::stdio_loop_test {
namespace {

class Pipe {
 public:
  Pipe() { FIRN_CHECK(::pipe2(ends_.data(), O_CLOEXEC) == 0); }
  ~Pipe() {
    CloseRead();
    CloseWrite();
  }
  int read_end() const { return ends_[0]; }
  int write_end() const { return ends_[1]; }
  void CloseRead() { Close(ends_[0]); }
  void CloseWrite() { Close(ends_[1]); }

  void Fill(std::string_view bytes) {
    FIRN_CHECK(::write(write_end(), bytes.data(), bytes.size()) ==
               static_cast<ssize_t>(bytes.size()));
  }
  // Reads until EOF. The write end must be closed.
  std::string Drain() {
    std::string all;
    char chunk[4096];
    for (ssize_t got = 1; got > 0;) {
      got = ::read(read_end(), chunk, sizeof chunk);
      all.append(chunk, got > 0 ? static_cast<std::size_t>(got) : 0);
    }
    return all;
  }

 private:
  static void Close(int& end) {
    if (end >= 0) {
      ::close(end);
      end = -1;
    }
  }
  std::array<int, 2> ends_{-1, -1};
};

class StdioLoopTest : public testing::Test {
 protected:
  StdioLoopTest() {
    node_.On("echo", [](const Request& request) -> Result<Reply> {
      FIRN_TRY_ASSIGN(const std::string_view text, request.Text("text"));
      return Reply{{"text", text}};
    });
    std::string ignored;
    FIRN_CHECK(node_
                   .Answer(R"({"src":"c","body":{"type":"init","msg_id":0,"node_id":"n",)"
                           R"("node_ids":[]}})",
                           ignored)
                   .has_value());
  }

  Result<void> Run() {
    StdioLoop loop(
        node_,
        {.input = input_.read_end(), .output = output_.write_end(), .stop = stop_.read_end()},
        [this](const std::string& report) { reports_.push_back(report); });
    return loop.Run();
  }
  static std::string Line(const std::string& body) {
    return R"({"src": "c", "dest": "n", "body": )" + body + "}";
  }
  static std::string Echo(const std::string& text) {
    return Line(R"({"type": "echo", "msg_id": 1, "text": ")" + text + "\"}");
  }
  std::string Answers() {
    output_.CloseWrite();
    return output_.Drain();
  }

  Node node_;
  Pipe input_;
  Pipe output_;
  Pipe stop_;
  std::vector<std::string> reports_;
};

TEST_F(StdioLoopTest, AnswersEveryLineIncludingAnUnterminatedOne) {
  input_.Fill(Echo("one") + "\n\n  \t\r\n" + Echo("two") + "\r\n" + Echo("three"));
  input_.CloseWrite();
  ASSERT_TRUE(Run());
  const std::string answers = Answers();
  for (const char* text : {"\"one\"", "\"two\"", "\"three\""}) {
    EXPECT_NE(answers.find(text), std::string::npos) << text;
  }
  EXPECT_TRUE(reports_.empty());
}

TEST_F(StdioLoopTest, ReportsBadLinesByNumber) {
  input_.Fill("\nnonsense\n" + Echo("one") + "\n{}\n");
  input_.CloseWrite();
  ASSERT_TRUE(Run());
  ASSERT_EQ(reports_.size(), 2u);
  EXPECT_TRUE(reports_[0].starts_with("line 2: not JSON at byte")) << reports_[0];
  EXPECT_EQ(reports_[1], "line 4: no src to reply to; skipped");
  EXPECT_EQ(std::ranges::count(Answers(), '\n'), 1);
}

TEST_F(StdioLoopTest, StopsWhileWaitingForInput) {
  node_.On("stop", [this](const Request&) -> Result<Reply> {
    stop_.Fill("x");
    return Reply::object();
  });
  input_.Fill(Echo("one") + "\n" + Line(R"({"type": "stop", "msg_id": 2})") + "\n");
  ASSERT_TRUE(Run());  // The input is empty but still open.
  const std::string answers = Answers();
  EXPECT_NE(answers.find("\"one\""), std::string::npos);
  EXPECT_NE(answers.find("stop_ok"), std::string::npos);
}

TEST_F(StdioLoopTest, StopsEvenIfRepliesAreNotRead) {
  node_.On("stop", [this](const Request&) -> Result<Reply> {
    stop_.Fill("x");
    return Reply{{"text", std::string(1 << 20, 'x')}};  // More than a pipe holds.
  });
  input_.Fill(Line(R"({"type": "stop", "msg_id": 1})") + "\n");
  const Result<void> ran = Run();
  ASSERT_FALSE(ran);
  EXPECT_TRUE(ran.error().context.ends_with("bytes of unread replies")) << ran.error().context;
}

TEST_F(StdioLoopTest, ReportsOutputFailure) {
  input_.Fill(Echo("one") + "\n");
  output_.CloseRead();
  const auto previous = std::signal(SIGPIPE, SIG_IGN);
  const Result<void> ran = Run();
  std::signal(SIGPIPE, previous);
  ASSERT_FALSE(ran);
  EXPECT_EQ(ran.error().code, ErrorCode::kIo);
  EXPECT_TRUE(ran.error().context.starts_with("write standard output: "));
}

class DurableLoopTest : public StdioLoopTest {
 protected:
  DurableLoopTest() { store_.Initialise(); }

  // Pipelines the puts, and a get of the first key.
  Result<void> Serve(int puts) {
    for (int i = 0; i < puts; ++i) {
      input_.Fill(Line(R"({"type": "memtable_put", "msg_id": 1, "value": "paid", "key": ")" +
                       std::to_string(i) + "\"}") +
                  "\n");
    }
    input_.Fill(Line(R"({"type": "memtable_get", "msg_id": 2, "key": "0"})") + "\n");
    input_.CloseWrite();
    return StdioLoop(store_.node(), {.input = input_.read_end(), .output = output_.write_end()},
                     nullptr, SyncerOf(store_.engine()))
        .Run();
  }
  std::uint64_t syncs() { return store_.engine().GetStatistics().wal_syncs; }

  TestingNode store_;
};

TEST_F(DurableLoopTest, PipelinedWritesShareOneSyncAndSurvivePowerLoss) {
  const std::uint64_t before = syncs();
  ASSERT_TRUE(Serve(20));
  EXPECT_EQ(syncs() - before, 1u);
  EXPECT_EQ(std::ranges::count(Answers(), '\n'), 21);
  store_.LosePowerAndRestart();
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(store_.engine().Get(std::to_string(i), {}).value().value, "paid") << i;
  }
}

TEST_F(DurableLoopTest, SendsNoReplyAfterAFailedSync) {
  store_.files().Plant({.kind = OperationKind::kSync, .for_ever = true});
  const Result<void> ran = Serve(3);
  ASSERT_FALSE(ran);
  EXPECT_EQ(ran.error().code, ErrorCode::kIo);
  EXPECT_EQ(Answers(), "");
}

TEST_F(DurableLoopTest, AnswersReadsAfterAFailedWrite) {
  store_.files().Plant({.kind = OperationKind::kCommit, .for_ever = true});
  ASSERT_TRUE(Serve(1));
  EXPECT_TRUE(Answers().contains(R"("value": null)"));
}

}  // namespace
}  // namespace firn::node::stdio_loop_test
