// SPDX-License-Identifier: Apache-2.0
//
// Tests the transport against a peer on a Unix socket, which the test's own thread plays.
#include "client/http2/http2_transport.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <filesystem>
#include <future>
#include <thread>

#include "base/check.h"
#include "base/platform.h"
#include "base/random.h"
#include "client/calls/retry_loop.h"
#include "client/http2/frames_testing.h"
#include "client/http2/loop_visits.h"
#include "client/http2/send_backlog.h"
#include "env/posix_descriptor.h"
#include "env/socket_set.h"

namespace firn::client::http2::http2_transport_test {
namespace {

using namespace std::chrono_literals;

struct Peer {
  std::string Read(std::size_t size) const {
    std::string bytes(size, '\0');
    FIRN_CHECK(size == 0 ||
               ::recv(socket.get(), bytes.data(), size, MSG_WAITALL) == std::ssize(bytes));
    return bytes;
  }
  void Write(const std::string& bytes) const {
    FIRN_CHECK(::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) == std::ssize(bytes));
  }
  // Returns the stream and payload of the next frame of this type.
  std::pair<std::size_t, std::string> Await(char type) const {
    for (;;) {
      const std::string header = Read(9);
      std::string payload = Read(rpc::DecodeMessageLength(std::string(2, '\0') + header));
      if (header[3] == type) {
        return {rpc::DecodeMessageLength(header.substr(4)), std::move(payload)};
      }
    }
  }
  void Echo() const {
    const auto [stream, message] = Await(NGHTTP2_DATA);
    Write(frames::Response(stream, message.substr(rpc::kMessagePrefixBytes)));
  }

  posix::Descriptor socket;
};

class Http2Client : public testing::Test {
 public:
  Http2Client() {
    FIRN_CHECK(::bind(listener.get(), reinterpret_cast<const sockaddr*>(&address.storage),
                      address.size) == 0);
    FIRN_CHECK(::listen(listener.get(), 8) == 0);
  }
  ~Http2Client() override { ::unlink(path.c_str()); }

  Peer AcceptSilently() const {
    Peer peer{posix::Descriptor(::accept(listener.get(), nullptr, nullptr))};
    peer.Read(NGHTTP2_CLIENT_MAGIC_LEN);
    return peer;
  }
  Peer Accept() const {
    Peer peer = AcceptSilently();
    peer.Write(frames::Settings());
    return peer;
  }
  OutgoingRequest Request(const std::string& text, const std::string& to = "") const {
    return {
        .path = "/a/b", .endpoint = to.empty() ? endpoint : to, .request = text, .timeout = 30s};
  }
  // Makes a blocking call on a new thread.
  std::future<Attempt> Call(const std::string& text, const std::string& to = "") const {
    return std::async(std::launch::async, SendAndWait, std::ref(*deps.transport),
                      Request(text, to));
  }
  // The alarm makes the polling thread look at the clock.
  void Advance(std::chrono::seconds step) const {
    clock->Advance(step);
    deps.alarms->After(0ms, [] {});
  }

  const std::string path =
      std::filesystem::temp_directory_path() / ("firn-" + std::to_string(EntropySeed()));
  const std::string endpoint = "unix:" + path;
  const Address address = ParseTarget(endpoint)->addresses.front();
  const posix::Descriptor listener{::socket(AF_UNIX, SOCK_STREAM, 0)};
  const std::shared_ptr<ManualClock> clock = std::make_shared<ManualClock>();
  Dependencies deps = MakeHttp2Dependencies({}, clock, nullptr);
};

TEST_F(Http2Client, ALoneCallerDoesItsOwnIoBesideADistantAlarm) {
  deps.alarms->After(1h, [] {});
  const std::jthread server([this] { Accept().Echo(); });
  Waiter waiter;
  const auto done = [&, caller = std::this_thread::get_id()](const Attempt& attempt) {
    EXPECT_EQ(attempt.response, "a");
    EXPECT_EQ(std::this_thread::get_id(), caller);
    deps.transport->Notify(waiter);
  };
  deps.transport->Await(waiter, [&] { deps.transport->Send(Request("a"), done); }, nullptr);
}

TEST_F(Http2Client, BlockingAndAsynchronousCallersShareOneConnection) {
  constexpr int kThreads = 6;
  constexpr int kCalls = 100;
  const auto call = [this](const std::string& text, bool is_blocking) {
    if (is_blocking) {
      return SendAndWait(*deps.transport, Request(text));
    }
    const auto result = std::make_shared<std::promise<Attempt>>();
    std::future<Attempt> future = result->get_future();
    deps.alarms->After(0ms, [=, this] {
      deps.transport->Send(Request(text),
                           [result](const Attempt& attempt) { result->set_value(attempt); });
    });
    return future.get();
  };
  std::vector<std::jthread> callers(kThreads);
  std::atomic<int> next = 0;
  for (std::jthread& caller : callers) {
    caller = std::jthread([&] {
      for (int i = 0; i < kCalls; ++i) {
        const std::string text = std::to_string(next++);
        EXPECT_EQ(call(text, i % 5 != 0).response, text);
      }
    });
  }
  const Peer peer = Accept();
  for (int i = 0; i < kThreads * kCalls; ++i) {
    peer.Echo();
  }
  callers.clear();
}

TEST_F(Http2Client, ALoneCallerRunsItsOwnIdleTask) {
  Waiter waiter;
  const auto task = [&, caller = std::this_thread::get_id()] {
    EXPECT_EQ(std::this_thread::get_id(), caller);
    deps.transport->Notify(waiter);
  };
  EXPECT_TRUE(deps.transport->Await(waiter, [&] { deps.transport->WhenIdle(task); }, nullptr));
}

TEST_F(Http2Client, AnIdleTaskRunsWithoutACaller) {
  std::promise<void> has_run;
  deps.transport->WhenIdle([&] { has_run.set_value(); });
  has_run.get_future().wait();
  deps = {};  // It waits for the task to return.
}

TEST_F(Http2Client, IdleTasksLeaveNoCallerAsleep) {
  std::atomic<int> tasks = 0;
  std::vector<std::jthread> callers(24);
  for (std::jthread& caller : callers) {
    caller = std::jthread([&] {
      for (int i = 0; i < 200; ++i) {
        Waiter waiter{.is_write = i % 3 == 0};
        const std::function<void()> end = [&] {
          ++tasks;
          deps.transport->Notify(waiter);
        };
        const std::function<void()> end_later = [&] { deps.alarms->After(0ms, end); };
        deps.transport->Await(
            waiter, [&] { deps.transport->WhenIdle(i % 2 == 0 ? end : end_later); }, nullptr);
      }
    });
  }
  callers.clear();
  EXPECT_EQ(tasks, 24 * 200);
}

TEST_F(Http2Client, PassesOnEachResponseWhenItArrives) {
  std::vector<std::string> responses;
  std::promise<void> has_two;
  OutgoingRequest request = Request("a");
  request.on_response = [&](const std::string& response) {
    responses.push_back(response);
    if (responses.size() == 2) {
      has_two.set_value();
    }
  };
  auto call = std::async(std::launch::async, SendAndWait, std::ref(*deps.transport), request);
  const Peer peer = Accept();
  const std::size_t stream = peer.Await(NGHTTP2_DATA).first;
  peer.Write(frames::Head(stream) +
             frames::Data(stream, frames::Message("x") + frames::Message("y")));
  has_two.get_future().wait();
  peer.Write(frames::Data(stream, frames::Message("z")) + frames::Ok(stream));
  EXPECT_EQ(call.get().code, rpc::RpcCode::kOk);
  EXPECT_EQ(responses, (std::vector<std::string>{"x", "y", "z"}));
}

TEST_F(Http2Client, ReplacesAConnectionThatClosedWhileIdle) {
  for (int i = 0; i < 2; ++i) {
    auto call = Call("a");
    const Peer peer = Accept();
    peer.Echo();
    EXPECT_EQ(call.get().response, "a");
    peer.Write(frames::Frame(NGHTTP2_PING, 0, 0, "12345678"));
    clock->Advance(1s);
  }
}

TEST_F(Http2Client, AWriteToAClosedSocketRaisesNoSignal) {
  auto call = Call("a");
  {
    const Peer peer = Accept();
    peer.Echo();
    call.get();
  }
  EXPECT_EQ(Call("b").get().code, rpc::RpcCode::kUnavailable);
}

TEST_F(Http2Client, ACallThatGetsNoAnswerMayHaveBeenSent) {
  auto call = Call("a");
  Accept().Await(NGHTTP2_DATA);
  EXPECT_TRUE(call.get().was_sent);
}

TEST_F(Http2Client, ReplacesASilentConnection) {
  auto call = Call("a");
  const Peer silent = Accept();
  silent.Await(NGHTTP2_DATA);
  Advance(30s);
  const Attempt lost = call.get();
  EXPECT_EQ(lost.code, rpc::RpcCode::kDeadlineExceeded);
  EXPECT_TRUE(lost.was_sent);
  call = Call("b");
  Accept().Echo();
  EXPECT_EQ(call.get().response, "b");
}

TEST_F(Http2Client, ACallWithoutADeadlineEndsOnceItsSilentConnectionMissesAPing) {
  OutgoingRequest patient = Request("long");
  patient.timeout = 1000h;
  auto call = std::async(std::launch::async, SendAndWait, std::ref(*deps.transport), patient);
  const Peer silent = Accept();
  silent.Await(NGHTTP2_DATA);
  auto probe = Call("probe");
  silent.Await(NGHTTP2_DATA);
  Advance(30s);
  EXPECT_EQ(probe.get().code, rpc::RpcCode::kDeadlineExceeded);
  silent.Await(NGHTTP2_PING);
  Advance(30s);
  const Attempt lost = call.get();
  EXPECT_EQ(lost.code, rpc::RpcCode::kUnavailable);
  EXPECT_TRUE(lost.was_sent);
}

// An ordinary close would leave the request to the kernel, which goes on sending it.
TEST_F(Http2Client, ResetsAConnectionWhoseRequestWasGivenUp) {
  const posix::Descriptor tcp(::socket(AF_INET, SOCK_STREAM, 0));
  sockaddr_in bound{};
  bound.sin_family = AF_INET;
  bound.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof bound;
  auto* const any = reinterpret_cast<sockaddr*>(&bound);
  ASSERT_TRUE(::bind(tcp.get(), any, size) == 0 && ::listen(tcp.get(), 1) == 0 &&
              ::getsockname(tcp.get(), any, &size) == 0);
  std::future<Attempt> call = Call("a", "127.0.0.1:" + std::to_string(ntohs(bound.sin_port)));
  const Peer peer{posix::Descriptor(::accept(tcp.get(), nullptr, nullptr))};
  peer.Read(NGHTTP2_CLIENT_MAGIC_LEN);
  peer.Write(frames::Settings());
  peer.Await(NGHTTP2_DATA);
  Advance(30s);
  EXPECT_EQ(call.get().code, rpc::RpcCode::kDeadlineExceeded);
  deps.transport->CancelAll();
  char byte = 0;
  ssize_t received = 1;
  while (received > 0) {
    received = ::recv(peer.socket.get(), &byte, 1, 0);
  }
  EXPECT_EQ(received < 0 ? errno : 0, ECONNRESET);
}

TEST_F(Http2Client, TheTimeoutMeasuresSilenceUpToItsMaximum) {
  OutgoingRequest request = Request("a");
  request.timeout_max = 70s;
  auto call = std::async(std::launch::async, SendAndWait, std::ref(*deps.transport), request);
  const Peer peer = Accept();
  peer.Await(NGHTTP2_DATA);
  peer.Write(frames::Head(1) + frames::Data(1, '\0' + frames::Word(100)));
  for (int i = 0; i < 3; ++i) {
    clock->Advance(20s);
    peer.Write(frames::Data(1, "x"));
    auto other = Call("b");
    peer.Echo();
    other.get();
    ASSERT_EQ(call.wait_for(0s), std::future_status::timeout);
  }
  Advance(10s);
  EXPECT_EQ(call.get().code, rpc::RpcCode::kDeadlineExceeded);
}

TEST_F(Http2Client, OvertimeLastsWhileTheCallsOwnResponseMoves) {
  OutgoingRequest request = Request("a");
  request.overtime = 30s;
  const auto start = [&] {
    return std::async(std::launch::async, SendAndWait, std::ref(*deps.transport), request);
  };
  auto moving = start();
  const Peer peer = Accept();
  peer.Await(NGHTTP2_DATA);
  auto stalled = start();
  peer.Await(NGHTTP2_DATA);
  auto forgotten = start();
  peer.Await(NGHTTP2_DATA);
  for (const unsigned stream : {1U, 3U}) {
    peer.Write(frames::Head(stream) + frames::Data(stream, '\0' + frames::Word(100)));
  }
  for (int i = 0; i < 10; ++i) {
    peer.Write(frames::Data(1, "x"));
    auto other = Call("b");
    peer.Echo();
    other.get();
    Advance(10s);
  }
  EXPECT_EQ(forgotten.get().code, rpc::RpcCode::kDeadlineExceeded);
  EXPECT_EQ(stalled.get().code, rpc::RpcCode::kDeadlineExceeded);
  ASSERT_EQ(moving.wait_for(0s), std::future_status::timeout);
  Advance(30s);
  EXPECT_EQ(moving.get().code, rpc::RpcCode::kDeadlineExceeded);
}

TEST(SendBacklog, MovesOnlyWhileThePeerReads) {
  int ends[2];
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
  const Peer client{posix::Descriptor(ends[0])};
  const Peer server{posix::Descriptor(ends[1])};
  SendBacklog backlog;
  client.Write(std::string(20'000, 'x'));
  backlog.OnWrite(20'000);
  EXPECT_FALSE(backlog.Sample(ends[0], 0s));
  EXPECT_FALSE(backlog.Sample(ends[0], 1s));
  server.Read(20'000);
  EXPECT_TRUE(backlog.Sample(ends[0], 2s));
  EXPECT_EQ(backlog.next_sample(), kNever);
}

TEST_F(Http2Client, ADrainLetsAWriteFinish) {
  RetryLoop loop({.endpoints = {endpoint}}, deps);
  CallSpec spec{.method = {.path = "/a/b", .retry = RetryPolicy::kIfNotApplied},
                .encode = [](const RequestTag&) { return std::string("a"); },
                .ends_at_drain = true};
  auto write = std::async(std::launch::async, &RetryLoop::Await, &loop, spec);
  const Peer peer = Accept();
  peer.Await(NGHTTP2_DATA);
  const std::jthread closer([&loop] { loop.Drain(1h); });
  spec.options.metadata = {{"invalid name", ""}};
  while (loop.Await(spec).error().context != kInterrupted) {
    std::this_thread::yield();
  }
  peer.Write(frames::Response(1, "a"));
  EXPECT_TRUE(write.get());
}

TEST_F(Http2Client, TriesEveryAddressOfAName) {
  deps = MakeHttp2Dependencies({}, clock, [this](const Target&) {
    return std::vector{ParseTarget(endpoint + "-missing")->addresses.front(), address, address,
                       address};
  });
  auto call = Call("a", "db.test:1");
  AcceptSilently().Write("HTTP/1.1 400 Bad Request\r\n\r\n");
  const Peer frozen = AcceptSilently();
  Advance(1s);
  Accept().Echo();
  EXPECT_EQ(call.get().response, "a");
}

TEST_F(Http2Client, LeavesTheAddressOfANameThatHasFailedToServe) {
  const std::string other_path = path + "-other";
  const Address other = ParseTarget("unix:" + other_path)->addresses.front();
  const posix::Descriptor other_listener{::socket(AF_UNIX, SOCK_STREAM, 0)};
  ASSERT_EQ(
      ::bind(other_listener.get(), reinterpret_cast<const sockaddr*>(&other.storage), other.size),
      0);
  ASSERT_EQ(::listen(other_listener.get(), 8), 0);
  deps =
      MakeHttp2Dependencies({}, clock, [&](const Target&) { return std::vector{address, other}; });
  auto call = Call("a", "db.test:1");
  const Peer first = Accept();
  first.Echo();
  call.get();
  clock->Advance(1ms);
  OutgoingRequest request = Request("b", "db.test:1");
  request.failed_at = clock->Now();
  call = std::async(std::launch::async, SendAndWait, std::ref(*deps.transport), request);
  const Peer second{posix::Descriptor(::accept(other_listener.get(), nullptr, nullptr))};
  ::unlink(other_path.c_str());
  second.Read(NGHTTP2_CLIENT_MAGIC_LEN);
  second.Write(frames::Settings());
  second.Echo();
  EXPECT_EQ(call.get().response, "b");
  call = std::async(std::launch::async, SendAndWait, std::ref(*deps.transport), request);
  second.Echo();
  EXPECT_EQ(call.get().response, "b");
}

TEST_F(Http2Client, AnOverdueAttemptEndsWhenItsCallerSaysSo) {
  std::promise<void> was_asked;
  OutgoingRequest request = Request("a");
  request.patience = 1s;
  request.on_overdue = [&](const std::string&, std::chrono::nanoseconds waited) {
    if (waited == 1s) {
      was_asked.set_value();
    }
    return waited > 1s;
  };
  auto call = std::async(std::launch::async, SendAndWait, std::ref(*deps.transport), request);
  const Peer peer = Accept();
  peer.Await(NGHTTP2_DATA);
  Advance(1s);
  was_asked.get_future().get();
  Advance(1s);
  EXPECT_EQ(call.get().code, rpc::RpcCode::kDeadlineExceeded);
}

TEST_F(Http2Client, AStuckResolverDelaysNeitherCallsNorDestruction) {
  std::promise<void> release;
  const auto entered = std::make_shared<std::promise<void>>();
  const std::future<void> has_entered = entered->get_future();
  deps = MakeHttp2Dependencies({}, clock,
                               [entered, released = release.get_future().share()](const Target&) {
                                 entered->set_value();
                                 released.wait();
                                 return Error{ErrorCode::kIo, "too late"};
                               });
  auto stuck = Call("a", "db.test:1");
  has_entered.wait();
  auto other = Call("b");
  Accept().Echo();
  EXPECT_EQ(other.get().response, "b");
  Advance(30s);
  const Attempt attempt = stuck.get();
  EXPECT_EQ(attempt.text, "timed out resolving db.test");
  EXPECT_FALSE(attempt.was_sent);
  deps = {};
  release.set_value();
}

TEST_F(Http2Client, AnInterruptCheckMayCallAndThenCancelsOnlyItsOwnCall) {
  static const Http2Client* test = nullptr;
  test = this;
  RetryLoop loop({.endpoints = {endpoint}}, deps);
  const CallSpec spec{
      .method = {.path = "/a/b", .retry = RetryPolicy::kIfNotApplied},
      .encode = [](const RequestTag&) { return std::string("a"); },
      .is_interrupted =
          [] {
            return SendAndWait(*test->deps.transport, test->Request("stop")).response == "stop";
          }};
  auto write = std::async(std::launch::async, [&] { return loop.Await(spec); });
  const Peer peer = Accept();
  peer.Await(NGHTTP2_DATA);
  auto other = Call("b");
  peer.Await(NGHTTP2_DATA);
  Advance(1s);
  peer.Echo();
  EXPECT_EQ(write.get().error().kind, FailureKind::kUnknownOutcome);
  EXPECT_EQ(peer.Await(NGHTTP2_RST_STREAM).first, 1U);
  peer.Write(frames::Response(3, "b"));
  EXPECT_EQ(other.get().response, "b");
}

TEST_F(Http2Client, AChildThatAnInterruptCheckForksWaitsForNoThreadOfItsParent) {
  static pid_t child = -1;
  child = -1;
  RetryLoop loop({.endpoints = {endpoint}}, deps);
  auto forking = std::async(std::launch::async, [&loop] {
    const auto reply = loop.Await({.method = {.path = "/a/b", .retry = RetryPolicy::kIfNotApplied},
                                   .encode = [](const RequestTag&) { return std::string("a"); },
                                   .is_interrupted = [] { return (child = ::fork()) != 0; }});
    if (child == 0) {
      ::_exit(!reply && reply.error().kind == FailureKind::kUnknownOutcome ? 0 : 1);
    }
  });
  const Peer peer = Accept();
  peer.Await(NGHTTP2_DATA);
  auto other = Call("b");
  peer.Await(NGHTTP2_DATA);
  Advance(1s);
  forking.get();
  int status = -1;
  EXPECT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  peer.Write(frames::Response(3, "b"));
  EXPECT_EQ(other.get().response, "b");
}

TEST_F(Http2Client, AnUnreadStreamAnswersPingsUntilItIsAbandoned) {
  auto stream = deps.transport->Open(Request("a"));
  const Peer peer = Accept();
  peer.Await(NGHTTP2_DATA);
  peer.Write(frames::Frame(NGHTTP2_PING, 0, 0, "12345678"));
  EXPECT_EQ(peer.Await(NGHTTP2_PING).second, "12345678");
  stream.reset();
  EXPECT_EQ(peer.Await(NGHTTP2_RST_STREAM).first, 1U);
}

TEST_F(Http2Client, LastingStreamsGetAsManyConnectionsOfTheirOwnAsTheyNeed) {
  OutgoingRequest lasting = Request("lasting");
  lasting.is_lasting = true;
  std::vector<std::unique_ptr<ResponseStream>> streams;
  std::vector<Peer> peers;
  for (int i = 0; i < 4; ++i) {
    streams.push_back(deps.transport->Open(lasting));
    if (i % 2 == 0) {
      peers.emplace_back(AcceptSilently()).Write(frames::Settings(2));
    }
    peers.back().Await(NGHTTP2_DATA);
  }
  auto call = Call("a");
  Accept().Echo();
  EXPECT_EQ(call.get().response, "a");
}

TEST_F(Http2Client, ACallbackMayDestroyTheTransport) {
  const auto fired = std::make_shared<std::promise<void>>();
  const std::future<void> has_fired = fired->get_future();
  deps.alarms->After(1h, [fired] { fired->set_value(); });
  deps.transport->Send(Request("a"), [last = deps.transport](const Attempt&) {});
  deps = {};
  Accept().Echo();
  has_fired.wait();
}

// The clock stands still unless a test moves it, so a missed event is a hang.
class Http2EventLoop : public Http2Client {
 public:
  struct Outcome {
    std::string response;
    std::thread::id thread;
  };

  void SetUp() override {
    if (IsPortableForm()) {
      GTEST_SKIP() << "only Linux has epoll";
    }
    auto call = Call("connect");
    peer = Accept();
    peer.Echo();
    call.get();
  }

  std::shared_ptr<posix::SocketSet> NewLoop() const {
    return posix::SocketSet::Around(listener.get());  // No further client connects.
  }
  std::future<Outcome> Send(OutgoingRequest request,
                            const std::shared_ptr<SocketWatcher>& watcher) const {
    const auto outcome = std::make_shared<std::promise<Outcome>>();
    const auto done = [outcome](const Attempt& attempt) {
      outcome->set_value({attempt.response, std::this_thread::get_id()});
    };
    deps.transport->PollOnce([&] { deps.transport->Send(std::move(request), done); }, watcher);
    return outcome->get_future();
  }
  bool IsReadable(int timeout_ms) const {
    pollfd watched{.fd = loop->descriptor(), .events = POLLIN, .revents = 0};
    return ::poll(&watched, 1, timeout_ms) == 1;
  }
  Outcome RunUntil(std::future<Outcome> outcome) const {
    while (outcome.wait_for(0s) != std::future_status::ready) {
      IsReadable(10);  // The background thread may have had the last round.
      loop->ServeReady();
    }
    return outcome.get();
  }

  Peer peer;
  std::shared_ptr<posix::SocketSet> loop = NewLoop();
};

TEST_F(Http2EventLoop, DoesItsOwnIo) {
  for (const std::string text : {"a", "b"}) {
    auto call = Send(Request(text), loop);
    EXPECT_FALSE(IsReadable(0));
    peer.Echo();
    EXPECT_TRUE(IsReadable(0));
    const Outcome outcome = RunUntil(std::move(call));
    EXPECT_EQ(outcome.response, text);
    EXPECT_EQ(outcome.thread, std::this_thread::get_id());
    EXPECT_FALSE(IsReadable(0));
  }
}

TEST_F(Http2EventLoop, FinishesTransfersThatExceedAllBuffersAndWindows) {
  const std::string large(2 * ClientSession::kStreamWindowBytes, 'x');
  const std::jthread server([&] {
    peer.Write(frames::Frame(NGHTTP2_WINDOW_UPDATE, 0, 0, frames::Word(large.size())));
    const std::size_t stream = peer.Await(NGHTTP2_HEADERS).first;
    peer.Write(frames::Frame(NGHTTP2_WINDOW_UPDATE, 0, stream, frames::Word(large.size())));
    for (std::size_t bytes = 0; bytes < large.size() + rpc::kMessagePrefixBytes;) {
      bytes += peer.Await(NGHTTP2_DATA).second.size();
    }
    peer.Write(frames::Head(stream));
    const std::string message = frames::Message(large);
    constexpr std::size_t kFrameBytes = 16 << 10;
    std::size_t window = ClientSession::kStreamWindowBytes;
    for (std::size_t at = 0; at < message.size(); at += kFrameBytes) {
      if (at + kFrameBytes > window) {
        window += rpc::DecodeMessageLength('\0' + peer.Await(NGHTTP2_WINDOW_UPDATE).second);
      }
      peer.Write(frames::Data(stream, message.substr(at, kFrameBytes)));
    }
    peer.Write(frames::Ok(stream));
  });
  EXPECT_EQ(RunUntil(Send(Request(large), loop)).response.size(), large.size());
}

TEST_F(Http2EventLoop, TheBackgroundThreadTakesOverFromOneThatIsBusyOrGone) {
  for (const bool is_gone : {false, true}) {
    auto call = Send(Request("a"), loop);
    if (is_gone) {
      loop = nullptr;
    }
    peer.Echo();
    clock->Advance(LoopVisits::kAbsenceMax);
    EXPECT_EQ(call.get().response, "a");
  }
}

TEST_F(Http2EventLoop, GetsTheSocketsBackFromTheBackgroundThread) {
  Send(Request("slow"), loop);
  peer.Await(NGHTTP2_DATA);
  clock->Advance(LoopVisits::kAbsenceMax);
  peer.Write(frames::Frame(NGHTTP2_PING, 0, 0, "12345678"));
  peer.Await(NGHTTP2_PING);
  // An answer may come before the background thread has left its round.
  for (std::thread::id thread; thread != std::this_thread::get_id();) {
    auto call = Send(Request("a"), loop);
    peer.Echo();
    thread = RunUntil(std::move(call)).thread;
  }
}

TEST_F(Http2EventLoop, ABlockingCallerDoesNotWaitForIt) {
  auto call = Send(Request("a"), loop);
  const std::size_t stream = peer.Await(NGHTTP2_DATA).first;
  auto blocking = Call("b");
  peer.Echo();
  EXPECT_EQ(blocking.get().response, "b");
  peer.Write(frames::Response(stream, "a"));
  EXPECT_EQ(RunUntil(std::move(call)).response, "a");
}

TEST_F(Http2EventLoop, OneOfSeveralDelaysNoOther) {
  const std::shared_ptr<SocketWatcher> other = NewLoop();
  auto first = Send(Request("a"), other);
  auto second = Send(Request("b"), loop);
  peer.Echo();
  peer.Echo();
  EXPECT_EQ(first.get().response, "a");
  EXPECT_EQ(second.get().response, "b");
  clock->Advance(LoopVisits::kSharingTime);
  for (std::thread::id thread; thread != std::this_thread::get_id();) {
    auto call = Send(Request("c"), loop);
    peer.Echo();
    thread = RunUntil(std::move(call)).thread;
  }
}

TEST_F(Http2EventLoop, ATimedRequestDoesNotWaitForIt) {
  OutgoingRequest probe = Request("a");
  probe.is_timed = true;
  auto call = Send(probe, loop);
  peer.Echo();
  EXPECT_EQ(call.get().response, "a");
}

// That reads and parses certificates, which may take many milliseconds.
TEST_F(Http2EventLoop, LeavesNewConnectionsToTheBackgroundThread) {
  std::atomic<std::thread::id> reloader;
  deps = MakeHttp2Dependencies({.reload_tls = [&]() -> Result<TlsOptions> {
                                 reloader = std::this_thread::get_id();
                                 return TlsOptions();
                               }},
                               clock, nullptr);
  auto call = Send(Request("a"), loop);
  peer = Accept();
  peer.Echo();
  EXPECT_EQ(RunUntil(std::move(call)).response, "a");
  EXPECT_NE(reloader, std::thread::id());
  EXPECT_NE(reloader, std::this_thread::get_id());
}

TEST_F(Http2EventLoop, ItsEventMayComeAfterTheTransportHasEnded) {
  auto call = Send(Request("a"), loop);
  peer.Echo();
  deps = {};
  call.get();
  loop->ServeReady();
  EXPECT_FALSE(IsReadable(0));
}

}  // namespace
}  // namespace firn::client::http2::http2_transport_test
