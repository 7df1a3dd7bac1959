// SPDX-License-Identifier: Apache-2.0
#include "rpc/http/request_parser.h"

#include <gtest/gtest.h>

#include <string>

#include "limits/limit_testing.h"

namespace firn::rpc::request_parser_test {
namespace {

using State = RequestParser::State;

constexpr HttpLimits kSmall{.header_bytes_max = 200, .headers_max = 4, .body_bytes_max = 10};

// Feeds the bytes in pieces and summarizes the result: "GET /a [body] / 400".
std::string ParseInPieces(std::string_view bytes, std::size_t piece) {
  RequestParser parser(kSmall);
  std::string result;
  while (!bytes.empty() && parser.state() != State::kRefused) {
    bytes.remove_prefix(parser.Feed(bytes.substr(0, piece)));
    if (parser.state() == State::kComplete) {
      const HttpRequest request = parser.TakeRequest();
      result += request.method + " " + request.path + " [" + request.body + "] / ";
    }
  }
  return result + (parser.state() == State::kRefused ? std::to_string(parser.error().status)
                   : parser.state() == State::kBody  ? "more body"
                   : parser.has_begun()              ? "more headers"
                                                     : "end");
}

std::string Parse(const std::string& bytes) {
  std::string whole = ParseInPieces(bytes, bytes.size());
  for (const std::size_t piece : std::initializer_list<std::size_t>{1, 3, 7}) {
    EXPECT_EQ(ParseInPieces(bytes, piece), whole) << bytes;
  }
  return whole;
}

std::string Get(const std::string& headers, const std::string& body = "") {
  return "GET /a HTTP/1.1\r\nHost: x\r\n" + headers + "\r\n" + body;
}

TEST(RequestParser, FramesBodiesOfAnyMethod) {
  EXPECT_EQ(Parse(Get("")), "GET /a [] / end");
  EXPECT_EQ(Parse(Get("Content-Length: 2\r\n", "{}") + Get("")), "GET /a [{}] / GET /a [] / end");
  EXPECT_EQ(Parse("DELETE /b HTTP/1.1\r\nhost:x\r\ncontent-length:2\r\n\r\n{}"),
            "DELETE /b [{}] / end");
  EXPECT_EQ(Parse(Get("Transfer-Encoding: Chunked\r\n", "2;x=\"y\"\r\nab\r\n1\r\nc\r\n0\r\n\r\n")),
            "GET /a [abc] / end");
  EXPECT_EQ(Parse(Get("Content-Length: 3\r\n", "ab")), "more body");
  EXPECT_EQ(Parse("GET /a HTTP/1.1\r\nHost"), "more headers");
}

TEST(RequestParser, NeverParsesBodyAsRequest) {
  const std::string inner = "POST /b H";
  EXPECT_EQ(Parse(Get("Transfer-Encoding: chunked\r\n", "9\r\n" + inner + "\r\n0\r\n\r\n")),
            "GET /a [POST /b H] / end");
  EXPECT_EQ(Parse(Get("Connection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 9\r\n", inner)),
            "GET /a [POST /b H] / end");
}

TEST(RequestParser, KeepsTrailersOutOfTheHeaders) {
  RequestParser parser(kSmall);
  parser.Feed(Get("Transfer-Encoding: chunked\r\n"));
  ASSERT_EQ(parser.state(), State::kBody);
  parser.Feed("0\r\nToken: t\r\n\r\n");
  ASSERT_EQ(parser.state(), State::kComplete);
  EXPECT_EQ(parser.TakeRequest().Header("token"), "");
}

TEST(RequestParser, RejectsAmbiguousRequests) {
  for (const char* headers :
       {"Content-Length: 2\r\nTransfer-Encoding: chunked\r\n",
        "Transfer-Encoding: chunked\r\nContent-Length: 2\r\n",
        "Content-Length: 2\r\nContent-Length: 2\r\n", "Content-Length: 2, 2\r\n",
        "Content-Length: +2\r\n", "Content-Length: 0x2\r\n", "Content-Length:\r\n",
        "Content-Length: 99999999999999999999\r\n", "Content-Length:\r\n 2\r\n",
        "Content-Length : 2\r\n", "certificate name: root\r\n", ": 2\r\n", "A\r\n",
        "A: b\r\n c\r\n", "A: b\rB: c\r\n", "A: b\nB: c\r\n", "Host: y\r\n",
        "Transfer-Encoding:\r\n"}) {
    const std::string result = Parse(Get(headers, "{}"));
    EXPECT_TRUE(result == "400" || result == "501") << headers << result;
  }
  for (const char* coding : {"gzip", "gzip, chunked", "identity", "xchunked"}) {
    const std::string result =
        Parse(Get("Transfer-Encoding: " + std::string(coding) + "\r\n", "0\r\n\r\n"));
    EXPECT_TRUE(result == "400" || result == "501") << coding << result;
  }
  for (const char* body : {"1\nx\r\n0\r\n\r\n", "0x1\r\nx\r\n0\r\n\r\n", "1 \r\nx\r\n0\r\n\r\n",
                           "1\r\nxy\r\n0\r\n\r\n", "1;a\nx\r\n0\r\n\r\n", "-1\r\n"}) {
    EXPECT_EQ(Parse(Get("Transfer-Encoding: chunked\r\n", body)), "400") << body;
  }
}

TEST(RequestParser, AcceptsOnlySupportedVersions) {
  EXPECT_EQ(Parse("GET /a HTTP/1.0\r\n\r\n"), "GET /a [] / end");
  EXPECT_EQ(Parse("GET /a HTTP/1.1\r\n\r\n"), "GET /a [] / end") << "as health checks ask";
  EXPECT_EQ(Parse("GET /a HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"), "400");
  EXPECT_EQ(Parse("GET /a HTTP/2.0\r\nHost: x\r\n\r\n"), "505");
  EXPECT_EQ(Parse("GET /a\r\n\r\n"), "505");
  EXPECT_EQ(Parse("CONNECT x:1 HTTP/1.1\r\nHost: x\r\n\r\n"), "501");
  EXPECT_EQ(Parse("garbage\r\n\r\n"), "400");
}

TEST(RequestParser, EnforcesSizeLimits) {
  const ExpectedLimit header_size(Limit::kHeaderSize);
  const ExpectedLimit message_size(Limit::kMessageSize);
  const std::string most(kSmall.header_bytes_max - Get("A: \r\n").size(), 'x');
  EXPECT_EQ(Parse(Get("A: " + most + "\r\n")), "GET /a [] / end");
  EXPECT_EQ(Parse(Get("A: " + most + "x\r\n")), "431");
  EXPECT_EQ(Parse("GET /" + most + most), "431");
  EXPECT_EQ(Parse(Get("A: 1\r\nB: 1\r\nC: 1\r\n")), "GET /a [] / end");
  EXPECT_EQ(Parse(Get("A: 1\r\nB: 1\r\nC: 1\r\nD: 1\r\n")), "431");
  EXPECT_EQ(Parse(Get("Content-Length: 11\r\n")), "413") << "before it comes";
  EXPECT_EQ(Parse(Get("Transfer-Encoding: chunked\r\n", "a\r\n0123456789\r\n1\r\n")), "413");
  EXPECT_EQ(Parse(Get("Transfer-Encoding: chunked\r\n", std::string(500, '0'))), "400");
  EXPECT_EQ(Parse(Get("Transfer-Encoding: chunked\r\n", "0\r\nA: " + most + most + most)), "400");
}

TEST(RequestParser, SplitsTargetIntoPathAndQuery) {
  const auto asked = [](const std::string& target) {
    RequestParser parser(kSmall);
    parser.Feed("GET " + target + " HTTP/1.1\r\nHost: x\r\n\r\n");
    const HttpRequest request = parser.TakeRequest();
    return request.path + " " + request.query;
  };
  EXPECT_EQ(asked("/a?b=c?d"), "/a b=c?d");
  EXPECT_EQ(asked("http://x:1/a?b"), "/a b");
  EXPECT_EQ(asked("http://x"), "/ ");
  EXPECT_EQ(asked("/a?u=http://y/z"), "/a u=http://y/z");
}

}  // namespace

}  // namespace firn::rpc::request_parser_test
