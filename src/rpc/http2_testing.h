// SPDX-License-Identifier: Apache-2.0
//
// An Http2Session on a manual clock, with a few methods, for tests and the fuzzer.
#pragma once

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/wrappers.pb.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "rpc/http2_session.h"

namespace firn::rpc {

class TestSession final : public Http2Session::Transport {
 public:
  static constexpr std::size_t kLargeBytes = std::size_t{1} << 20;
  static constexpr std::size_t kListBytes = 4 * kLargeBytes;

  explicit TestSession(RequestBudget& budget, SessionOptions options = {})
      : options_(std::move(options)),
        state_(new ConnectionState{
            .budget = ConnectionBudget(budget),
            .mailbox = std::make_shared<net::LoopMailbox>(posix::Descriptor())}) {
    for (const char* path : {"/t/Echo", "/t/Chat", "/t/Hold", "/t/Large", "/t/Endless",
                             "/t/Guarded", "/t/Parse", "/t/Queue", "/t/List"}) {
      options_.methods[path] = [this, path] { return std::make_shared<Call>(*this, path); };
    }
    session_.emplace(options_, state_, *this);
  }
  ~TestSession() {
    session_.reset();
    AnswerHeld();
    while (state_->mailbox->RunTasks()) {
    }
    FIRN_CHECK(state_.use_count() == 1);  // No call is left.
  }

  Http2Session& session() { return *session_; }
  std::size_t handled() const { return handled_; }  // Requests, and messages of /t/Endless.
  const std::vector<std::shared_ptr<ServerCall>>& held() const { return held_; }

  std::string TakeOutput(std::size_t bytes_max = 8 * kLargeBytes) {
    std::string out;
    do {
      session_->Produce(out, bytes_max);
    } while (state_->mailbox->RunTasks());
    return out;
  }
  void Advance(std::chrono::nanoseconds time) {
    now_ += time;
    if (session_->next_timer() <= now_) {
      session_->OnTimer();
    }
  }
  void AnswerHeld() {
    for (const auto& call : std::exchange(held_, {})) {
      call->Respond({}, google::protobuf::BytesValue());
    }
  }
  // The callers of /t/Guarded are now known.
  void IdentifyHeld() {
    for (const auto& call : std::exchange(held_, {})) {
      static_cast<Call&>(*call).AcceptLargeMessages();
    }
  }
  // The services of /t/Queue have handled their waiting requests.
  void EmptyQueues() {
    for (const auto& call : std::exchange(held_, {})) {
      static_cast<Call&>(*call).EmptyQueue();
    }
  }

  static constexpr std::size_t kQueueBytesMax = 100'000;

 private:
  class Call final : public ServerCall {
   public:
    Call(TestSession& test, std::string_view path)
        : ServerCall(path == "/t/Chat" || path == "/t/Queue" ? Shape::kBidirectional
                     : path == "/t/Endless"                  ? Shape::kServerStreaming
                                                             : Shape::kUnary),
          test_(test),
          path_(path) {}

    using ServerCall::AcceptLargeMessages;
    void EmptyQueue() { NoteQueue(queue_bytes_ = 0, false); }

   private:
    void OnLargeMessage() override {
      path_ == "/t/Guarded" ? test_.held_.push_back(shared_from_this()) : AcceptLargeMessages();
    }
    void OnMessage(std::string_view bytes) override {
      if (path_ == "/t/Queue") {
        ++test_.handled_;
        test_.held_.push_back(shared_from_this());
        queue_bytes_ += bytes.size();
        return NoteQueue(queue_bytes_, queue_bytes_ >= kQueueBytesMax);
      }
      if (google::protobuf::ListValue list; path_ == "/t/Parse" && !Parse(bytes, list)) {
        return;
      }
      if (path_ == "/t/List") {
        ResponseCharge admitted(OpenAccount());
        if (admitted.TryGrowTo(kListBytes)) {
          SendSerialized(Rope(std::string(kListBytes, 'x')));
        }
        return Finish({});
      }
      RunWhenWritable([this, self = shared_from_this(), request = std::string(bytes)] {
        ++test_.handled_;
        if (path_ == "/t/Hold" || path_ == "/t/Parse") {
          return test_.held_.push_back(self);
        }
        SendSerialized(Rope(path_ == "/t/Large" ? std::string(kLargeBytes, 'x') : request));
        path_ == "/t/Chat" || path_ == "/t/Endless" ? OnWritable() : Finish({});
      });
    }
    void OnHalfClose() override { Finish({}); }
    void OnWritable() override {
      for (; path_ == "/t/Endless" && is_open() && HasRoom(); ++test_.handled_) {
        SendFramed(Rope(EncodeMessagePrefix(false, 995) + std::string(995, 'x')));
      }
    }

    TestSession& test_;
    const std::string_view path_;
    std::size_t queue_bytes_ = 0;
  };

  std::chrono::nanoseconds Now() const override { return now_; }
  void RequestFlush() override {}

  SessionOptions options_;
  const std::shared_ptr<ConnectionState> state_;
  std::chrono::nanoseconds now_{0};
  std::size_t handled_ = 0;
  std::vector<std::shared_ptr<ServerCall>> held_;
  std::optional<Http2Session> session_;
};

}  // namespace firn::rpc
