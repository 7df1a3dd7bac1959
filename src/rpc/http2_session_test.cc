// SPDX-License-Identifier: Apache-2.0
//
// The transport, frame by frame: honest clients, broken ones and hostile ones.
#include "rpc/http2_session.h"

#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include <map>

#include "limits/limit_testing.h"
#include "rpc/http2_testing.h"

namespace firn::rpc::http2_session_test {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;

std::string Word(std::size_t value) { return EncodeMessagePrefix(false, value).substr(1); }
std::size_t WordAt(const std::string& bytes, std::size_t at) {
  return DecodeMessageLength(" " + bytes.substr(at, 4));
}

std::string Frame(int type, int flags, std::size_t stream, const std::string& payload = "") {
  return Word(payload.size()).substr(1) + static_cast<char>(type) + static_cast<char>(flags) +
         Word(stream) + payload;
}
std::string Message(const std::string& bytes, bool is_compressed = false) {
  return EncodeMessagePrefix(is_compressed, bytes.size()) + bytes;
}
// An HPACK literal; name and value have fewer than 127 bytes.
std::string Field(const std::string& name, const std::string& value, bool is_indexed = false) {
  return (is_indexed ? "\x40"s : "\0"s) + static_cast<char>(name.size()) + name +
         static_cast<char>(value.size()) + value;
}
std::string Head(const std::string& path, const std::string& authority = "a") {
  return "\x83\x86" + Field(":authority", authority) + Field(":path", path) +
         Field("content-type", "application/grpc");
}

struct Stream {
  std::map<std::string, std::string> headers;  // And trailers.
  std::string data;
  std::optional<std::size_t> reset;
  std::size_t window_granted = 0;
};

class Client {
 public:
  explicit Client(RequestBudget& budget, SessionOptions options = {})
      : server(budget, std::move(options)) {
    nghttp2_hd_inflate_new(&inflater_);
    Send(NGHTTP2_CLIENT_MAGIC + Frame(NGHTTP2_SETTINGS, 0, 0));
    Send(Frame(NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0) +
         Frame(NGHTTP2_WINDOW_UPDATE, 0, 0, Word(1 << 30)));
  }
  ~Client() { nghttp2_hd_inflate_del(inflater_); }

  void Send(const std::string& bytes) {
    server.session().Receive(bytes);
    Read();
  }
  std::size_t Open(const std::string& path, const std::string& fields = "") {
    Send(Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, next_, Head(path) + fields));
    return std::exchange(next_, next_ + 2);
  }
  void Write(std::size_t stream, const std::string& bytes, std::size_t piece = 16'384) {
    for (std::size_t at = 0; at < bytes.size(); at += piece) {
      Send(Frame(NGHTTP2_DATA, 0, stream, bytes.substr(at, piece)));
    }
  }
  std::size_t Call(const std::string& path, const std::string& body = Message(""),
                   const std::string& fields = "") {
    const std::size_t stream = Open(path, fields);
    const std::size_t last = body.size() - body.size() % 16'384;
    Write(stream, body.substr(0, last));
    Send(Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream, body.substr(last)));
    return stream;
  }
  void Grant(std::size_t stream, std::size_t bytes) {
    Send(Frame(NGHTTP2_WINDOW_UPDATE, 0, stream, Word(bytes)));
  }
  void Cancel(std::size_t stream) {
    Send(Frame(NGHTTP2_RST_STREAM, 0, stream, Word(NGHTTP2_CANCEL)));
  }
  void Wait(std::chrono::nanoseconds time) {
    server.Advance(time);
    Read();
  }
  void AnswerPing() { Send(Frame(NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, ping.value())); }

  std::optional<RpcCode> Code(std::size_t stream) {
    const std::string& code = streams[stream].headers["grpc-status"];
    return code.empty() ? std::nullopt : std::optional(static_cast<RpcCode>(std::stoi(code)));
  }
  bool IsOver() { return server.session().has_failed() || server.session().IsFinished(); }
  // Returns how often the server tolerated `act`, up to 20,000.
  std::size_t Flood(const std::function<void()>& act) {
    std::size_t count = 0;
    for (; count < 20'000 && !IsOver(); ++count) {
      act();
    }
    return count;
  }

  void Read() {
    const std::string out = server.TakeOutput();
    for (std::size_t at = 0; at < out.size();) {
      const std::string payload = out.substr(at + 9, WordAt(out, at) >> 8);
      Stream& stream = streams[WordAt(out, at + 5)];
      switch (out[at + 3]) {
        case NGHTTP2_DATA: stream.data += payload; break;
        case NGHTTP2_HEADERS: ReadHeaders(payload, stream); break;
        case NGHTTP2_RST_STREAM: stream.reset = WordAt(payload, 0); break;
        case NGHTTP2_WINDOW_UPDATE: stream.window_granted += WordAt(payload, 0); break;
        case NGHTTP2_GOAWAY: goaway = WordAt(payload, 4); break;
        case NGHTTP2_PING: ping = payload; break;
        default: break;
      }
      at += 9 + payload.size();
    }
  }

  TestSession server;
  std::map<std::size_t, Stream> streams;
  std::optional<std::size_t> goaway;  // Its error code.
  std::optional<std::string> ping;

 private:
  void ReadHeaders(std::string_view block, Stream& stream) {
    for (int flags = 0; (flags & NGHTTP2_HD_INFLATE_FINAL) == 0;) {
      nghttp2_nv field{};
      const ssize_t used = nghttp2_hd_inflate_hd2(
          inflater_, &field, &flags, reinterpret_cast<const std::uint8_t*>(block.data()),
          block.size(), 1);
      ASSERT_GE(used, 0);
      block.remove_prefix(static_cast<std::size_t>(used));
      if ((flags & NGHTTP2_HD_INFLATE_EMIT) != 0) {
        stream.headers[reinterpret_cast<char*>(field.name)] = reinterpret_cast<char*>(field.value);
      }
    }
    nghttp2_hd_inflate_end_headers(inflater_);
  }

  nghttp2_hd_inflater* inflater_ = nullptr;
  std::size_t next_ = 1;
};

class Http2 : public testing::Test {
 protected:
  RequestBudget budget_{std::size_t{512} << 20};
  Client client_{budget_};
};

TEST_F(Http2, MessagesMayBeSplitAnywhere) {
  const std::string body = Message("one") + Message("") + Message(std::string(40, 'x'));
  for (std::size_t piece = 1; piece <= body.size(); ++piece) {
    const std::size_t stream = client_.Open("/t/Chat");
    client_.Write(stream, body, piece);
    client_.Send(Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream));
    EXPECT_EQ(client_.streams[stream].data, body);
    EXPECT_EQ(client_.Code(stream), RpcCode::kOk);
  }
  EXPECT_EQ(budget_.used, 0U);
}

TEST_F(Http2, ABadRequestEndsOnlyItsCall) {
  const ExpectedLimit limit(Limit::kMessageSize);
  const std::string gzip = Field("grpc-encoding", "gzip");
  const auto code = [this](const std::string& body, const std::string& fields = "") {
    return client_.Code(client_.Call("/t/Echo", body, fields));
  };
  EXPECT_EQ(code(""), RpcCode::kInternal);
  EXPECT_EQ(code(Message("cut").substr(0, 6)), RpcCode::kInternal);
  EXPECT_EQ(code(EncodeMessagePrefix(false, UINT32_MAX)), RpcCode::kResourceExhausted);
  EXPECT_EQ(code(Message(Gzip("x"), true)), RpcCode::kInternal);
  EXPECT_EQ(code(Message("no gzip", true), gzip), RpcCode::kInternal);
  EXPECT_EQ(code(Message(Gzip(std::string(5 << 20, 'x')), true), gzip),
            RpcCode::kResourceExhausted);
  EXPECT_EQ(code(Message(""), Field("grpc-encoding", "lzma")), RpcCode::kUnimplemented);
  EXPECT_EQ(client_.Code(client_.Call("/t/Unknown")), RpcCode::kUnimplemented);
  EXPECT_EQ(client_.Code(client_.Call("/t/Parse", Message("\xff"))), RpcCode::kInternal);
  EXPECT_EQ(client_.server.handled(), 0U);
  EXPECT_EQ(code(Message("")), RpcCode::kOk);
  EXPECT_EQ(budget_.used, 0U);
}

TEST_F(Http2, DataThatCrossesARefusalDoesNotEndTheConnection) {
  for (int i = 0; i < 30; ++i) {
    const std::size_t stream = client_.Open("/t/Echo");
    client_.Write(stream, EncodeMessagePrefix(false, std::size_t{5} << 20));
    ASSERT_EQ(client_.Code(stream), RpcCode::kResourceExhausted) << i;
    client_.Write(stream, std::string(std::size_t{60} * 16'384, 'x'));
  }
  EXPECT_EQ(client_.Code(client_.Call("/t/Echo")), RpcCode::kOk);
}

TEST_F(Http2, AnswersGzipWithGzipIfTheClientAcceptsIt) {
  const std::string text(10'000, 'x');
  const std::string body = Message(Gzip(text), true);
  const std::string sends = Field("grpc-encoding", "gzip");
  EXPECT_EQ(client_.streams[client_.Call("/t/Echo", body, sends)].data, Message(text));
  Stream& stream = client_.streams[client_.Call(
      "/t/Echo", body, sends + Field("grpc-accept-encoding", "identity,gzip"))];
  EXPECT_EQ(stream.headers["grpc-encoding"], "gzip");
  EXPECT_EQ(stream.data, body);
}

TEST_F(Http2, EncodesMetadataAndKeepsIdentityOutOfIt) {
  client_.Call("/t/Hold", Message(""), Field("a-bin", "AP8") + Field("x509_common_name", "root"));
  ServerCall& call = *client_.server.held().at(0);
  EXPECT_EQ(call.FindMetadata("a-bin"), "\0\xff"s);
  EXPECT_EQ(call.connection().certificate_name, "");
  call.Finish({RpcCode::kAborted, "50 %\r\né", {{"b-bin", "\0\xff"s}}});
  client_.Read();
  EXPECT_EQ(client_.streams[1].headers["grpc-message"], "50 %25%0D%0A%C3%A9");
  EXPECT_EQ(client_.streams[1].headers["b-bin"], "AP8");
}

TEST_F(Http2, EndsACallAtItsDeadline) {
  const std::size_t stream = client_.Call("/t/Hold", Message(""), Field("grpc-timeout", "250m"));
  client_.Wait(249ms);
  EXPECT_EQ(client_.Code(stream), std::nullopt);
  client_.Wait(1ms);
  EXPECT_EQ(client_.Code(stream), RpcCode::kDeadlineExceeded);
  for (const char* timeout : {"", "S", "-1S", "1", "1x", "99999999H", "99999999999n"}) {
    EXPECT_EQ(ParseTimeout(timeout), std::nullopt) << timeout;
  }
}

TEST_F(Http2, PingsASilentClientAndDropsADeadOne) {
  client_.Wait(60s);
  client_.AnswerPing();
  client_.Wait(60s);
  EXPECT_FALSE(client_.IsOver());
  client_.Wait(20s);
  EXPECT_TRUE(client_.IsOver());
}

TEST_F(Http2, AnOldConnectionFinishesItsCallsBeforeItCloses) {
  const std::size_t early = client_.Call("/t/Hold");
  client_.Wait(59min);
  client_.AnswerPing();
  EXPECT_EQ(client_.goaway, std::nullopt);
  client_.Wait(1min);
  EXPECT_EQ(client_.goaway, NGHTTP2_NO_ERROR);
  EXPECT_EQ(client_.Code(client_.Call("/t/Echo")), RpcCode::kOk) << "it crossed the GOAWAY";
  client_.AnswerPing();
  EXPECT_EQ(client_.Code(client_.Call("/t/Echo")), std::nullopt);
  client_.server.AnswerHeld();
  client_.Read();
  EXPECT_EQ(client_.Code(early), RpcCode::kOk);
  EXPECT_TRUE(client_.IsOver());
}

TEST_F(Http2, ALargeMessageIsNeitherReservedNorExpandedUntilItsCallerIsKnown) {
  const std::string small(kAnonymousMessageBytesMax, 'x');
  const std::string gzip = Field("grpc-encoding", "gzip");
  EXPECT_EQ(client_.Code(client_.Call("/t/Guarded", Message(small))), RpcCode::kOk);
  EXPECT_EQ(client_.Code(client_.Call("/t/Guarded", Message(Gzip(small), true), gzip)),
            RpcCode::kOk);
  const std::size_t plain = client_.Call("/t/Guarded", Message(small + "x"));
  const std::size_t compressed = client_.Call("/t/Guarded", Message(Gzip(small + "x"), true), gzip);
  client_.Write(client_.Open("/t/Guarded"), EncodeMessagePrefix(false, 4 << 20));
  client_.Wait(70s);  // The clients are not to blame for this time.
  EXPECT_EQ(client_.server.handled(), 2U);
  EXPECT_LT(budget_.used, 30'000U);
  client_.server.IdentifyHeld();
  client_.Read();
  EXPECT_EQ(client_.streams[plain].data, Message(small + "x"));
  EXPECT_EQ(client_.streams[compressed].data, Message(small + "x"));
  EXPECT_GT(budget_.used, 4U << 20);
}

TEST_F(Http2, ParsedFieldsCountAgainstTheBudgetUntilTheCallEnds) {
  const ExpectedLimit limit(Limit::kRequestFields);
  RequestBudget budget{1'000 * 4 * kParsedFieldBytes};
  Client client(budget);
  std::string fields;
  for (int i = 0; i < 1'000; ++i) {
    fields += "\n\0"s;
  }
  EXPECT_EQ(client.Code(client.Call("/t/Parse", Message(fields + "\n\0"s))),
            RpcCode::kResourceExhausted);
  EXPECT_EQ(client.Code(client.Call("/t/Parse", Message(fields))), std::nullopt);
  EXPECT_GT(budget.used, 1'000 * kParsedFieldBytes);
  EXPECT_EQ(client.Code(client.Call("/t/Parse", Message(fields))), RpcCode::kResourceExhausted);
  client.server.AnswerHeld();
  client.Read();
  EXPECT_EQ(budget.used, 0U);
}

TEST_F(Http2, AFullQueueSlowsAStreamAndNeverEndsIt) {
  const std::size_t stream = client_.Open("/t/Queue");
  for (int i = 0; i < 1'000; ++i) {
    client_.Write(stream, Message(std::string(1'000, 'x')));
  }
  client_.Send(Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, stream));
  client_.Wait(70s);
  EXPECT_EQ(client_.Code(client_.Call("/t/Echo")), RpcCode::kOk);
  EXPECT_GT(budget_.used, 1'000'000U) << "both the queue and the input behind it";
  budget_.used += budget_.limit;  // Input that has been accepted needs no more room.
  client_.server.EmptyQueues();
  client_.Read();
  EXPECT_EQ(client_.server.handled(), 102U) << "one at a time while the budget is used up";
  budget_.used -= budget_.limit;
  for (std::size_t handled = 102; handled < 1'001; handled += 100) {
    EXPECT_EQ(client_.server.handled(), handled);
    EXPECT_EQ(client_.Code(stream), std::nullopt);
    EXPECT_EQ(client_.streams[stream].window_granted, 0U);
    client_.server.EmptyQueues();
    client_.Read();
  }
  EXPECT_EQ(client_.server.handled(), 1'001U);
  EXPECT_EQ(client_.Code(stream), RpcCode::kOk);
}

TEST_F(Http2, OutputStopsWithinAFrameOfItsLimit) {
  const std::size_t stream = client_.Call("/t/Large");
  client_.server.session().Receive(Frame(NGHTTP2_WINDOW_UPDATE, 0, stream, Word(1 << 20)));
  const std::string frame = Frame(NGHTTP2_DATA, 0, stream, std::string(16'384, 'x'));
  EXPECT_TRUE(client_.server.TakeOutput(frame.size() + 1) == frame + frame);
}

TEST_F(Http2, FlowControlStopsTheProducerOfAStream) {
  const std::size_t stream = client_.Call("/t/Endless");
  EXPECT_LT(client_.server.handled(), 140U) << "a window and a buffer of 64 KiB each";
  EXPECT_EQ(client_.Code(client_.Call("/t/Echo")), RpcCode::kOk);
  client_.Grant(stream, 1'000'000);
  EXPECT_EQ(client_.streams[stream].data.size(), 1'065'535U);
  EXPECT_LT(budget_.used, 70'000U + 16'384U) << "and what has been read of the first piece";
}

TEST_F(Http2, StopsReadingAStreamWithUnreadResponses) {
  const std::size_t stream = client_.Open("/t/Chat");
  for (int i = 0; i < 100; ++i) {
    client_.Write(stream, Message(std::string(10'000, 'x')));
  }
  EXPECT_LT(client_.server.handled(), 16U);
  EXPECT_EQ(client_.streams[stream].window_granted, 0U);
  client_.Grant(stream, 1'000'000);
  EXPECT_EQ(client_.streams[stream].data.size(), 1'000'500U);
  EXPECT_GT(client_.streams[stream].window_granted, 0U);
}

TEST_F(Http2, UnreadResponsesDelayTheNextOnes) {
  std::vector<std::size_t> calls;
  calls.reserve(40);
  for (int i = 0; i < 40; ++i) {
    calls.push_back(client_.Call("/t/Large"));
  }
  EXPECT_LT(budget_.used, 18 * (TestSession::kLargeBytes + 8'192)) << "each counts in full";
  for (const std::size_t stream : calls) {
    client_.Grant(stream, TestSession::kLargeBytes);
    EXPECT_EQ(client_.Code(stream), RpcCode::kOk);
  }
}

TEST_F(Http2, RejectsNewCallsOverBudgetButCompletesAcceptedOnes) {
  const ExpectedLimit limit(Limit::kRequestMemory);
  RequestBudget budget{1'000'000};
  Client first(budget);
  Client second(budget);
  Client third(budget);
  const std::string body = Message(std::string(490'000, 'x'));
  const std::size_t accepted = first.Open("/t/Hold");
  first.Write(accepted, body.substr(0, 10));
  EXPECT_EQ(first.Code(first.Call("/t/Hold", body)), RpcCode::kResourceExhausted)
      << "above its half";
  EXPECT_EQ(second.Code(second.Call("/t/Hold", body)), std::nullopt);
  EXPECT_EQ(third.Code(third.Call("/t/Hold", body)), RpcCode::kResourceExhausted);
  EXPECT_EQ(third.Code(third.Call("/t/Echo")), RpcCode::kOk);
  first.Write(accepted, body.substr(10));
  first.server.AnswerHeld();
  first.Read();
  EXPECT_EQ(first.Code(accepted), RpcCode::kOk);
  EXPECT_EQ(third.Code(third.Call("/t/Hold", body)), std::nullopt);
}

TEST_F(Http2, SlowReadersAndWritersLoseTheirCallsAfterAMinute) {
  const ExpectedLimit limit(Limit::kStalledClient);
  const std::size_t reader = client_.Call("/t/Large");
  const std::size_t writer = client_.Open("/t/Echo");
  const std::size_t idle_stream = client_.Open("/t/Chat");
  client_.Write(writer, EncodeMessagePrefix(false, 1 << 20));
  for (int i = 0; i < 12; ++i) {
    EXPECT_EQ(client_.Code(writer), std::nullopt);
    client_.Grant(reader, 1);
    client_.Write(writer, "x");
    client_.Wait(5s);
  }
  EXPECT_EQ(client_.streams[reader].reset, NGHTTP2_CANCEL);
  EXPECT_EQ(client_.Code(writer), RpcCode::kUnavailable);
  EXPECT_EQ(client_.Code(idle_stream), std::nullopt);
  EXPECT_LT(budget_.used, 3'000U);
}

TEST_F(Http2, AResponseCountsInFullUntilItsLastByteIsRead) {
  client_.Grant(client_.Call("/t/Large"), 900'000);
  EXPECT_GT(budget_.used, TestSession::kLargeBytes);
}

TEST_F(Http2, EvictsOnlyUnreadResponsesAndOnlyWhileMemoryIsShort) {
  const ExpectedLimit limit(Limit::kUnreadResponse);
  const std::size_t unary = client_.Call("/t/Large");
  const std::size_t stalled = client_.Call("/t/Endless");
  const std::size_t read = client_.Call("/t/Endless");
  const std::size_t idle = client_.Open("/t/Chat");
  const auto read_for_a_while = [&] {
    for (int i = 0; i < 6; ++i) {
      client_.Grant(read, 70'000);
      client_.Wait(ReadPace::kCheckInterval);
    }
  };
  read_for_a_while();
  EXPECT_FALSE(client_.streams[unary].reset || client_.streams[stalled].reset);
  budget_.used += budget_.response_limit();
  read_for_a_while();
  EXPECT_EQ(client_.streams[unary].reset, NGHTTP2_CANCEL);
  EXPECT_EQ(client_.streams[stalled].reset, NGHTTP2_REFUSED_STREAM);
  EXPECT_FALSE(client_.streams[read].reset || client_.streams[idle].reset || client_.IsOver());
}

TEST_F(Http2, ASteadyButSlowReaderLosesTheOverdraftOnlyIfAnotherCallWaits) {
  const ExpectedLimit limit(Limit::kSlowResponse);
  RequestBudget budget{1'000'000};
  Client slow(budget);
  const auto read = [&slow](std::size_t stream, int checks) {
    for (; checks > 0; --checks) {
      slow.Grant(stream, 150'000);
      slow.Wait(ReadPace::kCheckInterval);
    }
  };
  const std::size_t alone = slow.Call("/t/List");
  read(alone, 30);
  EXPECT_EQ(slow.Code(alone), RpcCode::kOk);

  const std::size_t awaited = slow.Call("/t/List");
  const auto other = std::make_shared<ResponseAccount>(
      budget, std::make_shared<net::LoopMailbox>(posix::Descriptor()));
  std::uint64_t ticket = 0;
  other->Await(TestSession::kListBytes, ticket, [](const ResponseCharge&) {});
  read(awaited, 9);
  EXPECT_TRUE(budget.queue.has_waiters());
  read(awaited, 1);
  EXPECT_FALSE(budget.queue.has_waiters());
  EXPECT_EQ(slow.streams[awaited].reset, NGHTTP2_CANCEL);
  EXPECT_EQ(slow.Code(slow.Call("/t/Echo")), RpcCode::kOk);
}

TEST_F(Http2, ASteadyButSlowSenderLosesItsReservationOnlyIfOthersAreRefused) {
  const ExpectedLimit limit(Limit::kSlowRequest);
  RequestBudget budget{1'000'000};
  Client slow(budget);
  Client busy(budget);
  Client other(budget);
  const std::string body = Message(std::string(490'000, 'x'));
  const std::size_t stream = slow.Open("/t/Hold");
  slow.Write(stream, body.substr(0, 10));
  const std::size_t complete = busy.Call("/t/Hold", body);
  for (int i = 0; i < 20; ++i) {
    slow.Write(stream, std::string(16'384, 'x'));
    EXPECT_EQ(slow.Code(slow.Call("/t/Hold", body)), RpcCode::kResourceExhausted) << "its own half";
    slow.Wait(5s);
  }
  EXPECT_EQ(slow.Code(stream), std::nullopt);
  EXPECT_EQ(other.Code(other.Call("/t/Hold", body)), RpcCode::kResourceExhausted);
  slow.Wait(5s);
  busy.Wait(30s);
  EXPECT_EQ(slow.Code(stream), RpcCode::kResourceExhausted);
  EXPECT_EQ(busy.Code(complete), std::nullopt);
  EXPECT_EQ(other.Code(other.Call("/t/Hold", body)), std::nullopt);
}

TEST_F(Http2, APlainRequestNeedsTheMinimumRateToo) {
  client_.Send(Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 1,
                     "\x83\x86" + Field(":authority", "a") + Field(":path", "/json")));
  for (int i = 0; i < 12; ++i) {
    EXPECT_EQ(client_.streams[1].reset, std::nullopt);
    client_.Write(1, "x");
    client_.Wait(5s);
  }
  EXPECT_EQ(client_.streams[1].reset, NGHTTP2_CANCEL);
}

TEST_F(Http2, ReportsAConnectionThatUsesAllItsStreams) {
  const ExpectedLimit limit(Limit::kCallsPerConnection);
  Client client(budget_, {.streams_max = 2});
  client.Call("/t/Hold");
  EXPECT_FALSE(limit.is_reached());
  client.Call("/t/Hold");
  client.Call("/t/Hold");
  EXPECT_EQ(client.server.handled(), 2U);
}

TEST_F(Http2, AFullSocketEndsTheConnectionWhileMemoryIsShort) {
  budget_.used += budget_.response_limit();
  client_.server.session().NoteUnsent(100'000);
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(client_.IsOver());
    client_.Wait(5s);
  }
  EXPECT_TRUE(client_.IsOver());
}

TEST_F(Http2, AFullSocketThatDrainsAtTheMinimumRateStaysOpen) {
  budget_.used += budget_.response_limit();
  for (std::size_t kib = 256; kib > 0; kib -= 64) {
    client_.server.session().NoteUnsent(kib << 10);
    client_.Wait(ReadPace::kCheckInterval);
    EXPECT_FALSE(client_.IsOver());
  }
}

TEST_F(Http2, StalledReaderDoesNotBlockShutdown) {
  client_.Call("/t/Endless");
  client_.Call("/t/Large");
  client_.server.session().BeginDrain();
  client_.server.Advance(500ms);
  client_.server.TakeOutput(0);  // The socket is full, too.
  EXPECT_EQ(budget_.used, 0U);
}

TEST_F(Http2, RapidResetEndsTheConnection) {
  const ExpectedLimit limit(Limit::kOverheadFrames);
  EXPECT_LE(client_.Flood([this] { client_.Cancel(client_.Call("/t/Hold")); }), 10'000U);
  EXPECT_EQ(client_.goaway, NGHTTP2_ENHANCE_YOUR_CALM);
}

// CVE-2025-8671: the client breaks a rule so that the server resets the stream.
TEST_F(Http2, ProvokedResetsEndTheConnection) {
  EXPECT_LE(client_.Flood([this] { client_.Grant(client_.Call("/t/Hold"), INT32_MAX); }), 10'000U);
  Client other(budget_);
  EXPECT_LE(other.Flood([&] { other.Call("/t/Hold", Message(""), Field("content-length", "9")); }),
            10'000U);
}

TEST_F(Http2, ResetsMalformedRequestsWithoutRunningThem) {
  for (const std::string& field :
       {Field(":path", "/t/Echo"), Field(":status", "200"), Field("Token", "a"), Field("", "a"),
        Field("token", "a\r\nb"), Field("token", "a\0"s), Field("connection", "close"),
        Field("te", "gzip"), Field("content-length", "1"), Field("content-length", "5x")}) {
    const std::size_t stream = client_.Call("/t/Echo", Message(""), field);
    EXPECT_EQ(client_.streams[stream].reset, NGHTTP2_PROTOCOL_ERROR) << field;
  }
  EXPECT_EQ(client_.server.handled(), 0U);
  EXPECT_EQ(client_.Code(client_.Call("/t/Echo", Message(""), Field("content-length", "5"))),
            RpcCode::kOk);
}

TEST_F(Http2, AcceptsTheAuthoritiesThatEtcdClientsSend) {
  for (const char* authority : {"http://localhost:2379", "#initially=[a:2379;b:2379]", ""}) {
    Client client(budget_);
    client.Send(Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 1, Head("/t/Echo", authority)) +
                Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1, Message("")));
    EXPECT_EQ(client.Code(1), RpcCode::kOk) << authority;
  }
}

TEST_F(Http2, HonestCancellationsKeepTheConnectionOpen) {
  const auto cancel = [this] {
    client_.Cancel(client_.Open("/t/Hold"));
    client_.Wait(1ms);
  };
  EXPECT_EQ(client_.Flood(cancel), 20'000U);
}

TEST_F(Http2, FloodsOfIdleFramesEndTheConnection) {
  for (const std::string& frame :
       {Frame(NGHTTP2_PING, 0, 0, "12345678"), Frame(NGHTTP2_SETTINGS, 0, 0),
        Frame(NGHTTP2_DATA, 0, 1), Frame(NGHTTP2_DATA, NGHTTP2_FLAG_PADDED, 1, "\0"s),
        Frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 3),
        Frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 3),
        Frame(NGHTTP2_WINDOW_UPDATE, 0, 0, Word(1)), Frame(NGHTTP2_PRIORITY, 0, 1, Word(0) + "\1"),
        Frame(99, 0, 0)}) {
    Client client(budget_);
    client.Open("/t/Chat");
    client.Call("/t/Echo");  // Stream 3 is closed.
    EXPECT_LE(client.Flood([&] { client.Send(frame); }), 10'001U) << testing::PrintToString(frame);
  }
}

TEST_F(Http2, AFloodOfContinuationsEndsTheConnection) {
  const ExpectedLimit limit(Limit::kOverheadFrames);
  client_.Send(Frame(NGHTTP2_HEADERS, 0, 1, Head("/t/Echo")));
  EXPECT_EQ(client_.Flood([this] { client_.Send(Frame(NGHTTP2_CONTINUATION, 0, 1)); }), 9U);
}

TEST_F(Http2, LargeMetadataEndsTheCallAndAHeaderBombTheConnection) {
  const ExpectedLimit limit(Limit::kHeaderSize);
  const std::string field = Field("a", std::string(120, 'x'), true);
  constexpr char kRepeatLastIndexed = '\xbe';
  EXPECT_EQ(client_.Code(
                client_.Call("/t/Echo", Message(""), field + std::string(60, kRepeatLastIndexed))),
            RpcCode::kResourceExhausted);
  EXPECT_FALSE(client_.IsOver());
  client_.Open("/t/Echo", std::string(2'000, kRepeatLastIndexed));
  EXPECT_TRUE(client_.IsOver());
}

}  // namespace
}  // namespace firn::rpc::http2_session_test
