// SPDX-License-Identifier: Apache-2.0
//
// Whole HTTP connections. Parsing must not depend on how the bytes are split, and requests must
// round-trip in canonical form. The server must answer each in order and close the connection on a
// framing error. The first input byte sets the chunk size.
#include <fcntl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "env/thread_scheduler.h"
#include "rpc/http/http_message.h"
#include "rpc/http/http_server.h"
#include "rpc/http/request_parser.h"

namespace {

using State = firn::rpc::RequestParser::State;

constexpr firn::rpc::HttpLimits kLimits{
    .header_bytes_max = 1'000, .headers_max = 8, .body_bytes_max = 500};

struct Parsed {
  std::vector<std::string> requests;  // In canonical form.
  std::vector<std::string> answers;   // Status codes, with a suffix for HEAD.
  std::string_view refused;           // The input from the start of the refused request, if any.

  friend bool operator==(const Parsed&, const Parsed&) = default;
};

std::string WriteOut(const firn::rpc::HttpRequest& request) {
  std::string text = request.method + " " + request.path +
                     (request.query.empty() ? "" : "?" + request.query) + " HTTP/1.1\r\n";
  for (const auto& [name, value] : request.headers) {
    if (name == "host") {
      text.append("host: ").append(value).append("\r\n");
    }
  }
  return text + "content-length: " + std::to_string(request.body.size()) + "\r\n\r\n" +
         request.body;
}

Parsed Parse(std::string_view bytes, std::size_t piece) {
  firn::rpc::RequestParser parser(kLimits);
  Parsed parsed;
  bool keeps_alive = true;
  bool was_continued = false;
  std::string_view from_request = bytes;
  while (!bytes.empty() && keeps_alive) {
    const std::size_t taken = parser.Feed(bytes.substr(0, piece));
    FIRN_CHECK(taken > 0 || parser.state() != State::kHeaders, bytes);
    bytes.remove_prefix(taken);
    if (parser.state() == State::kBody && parser.awaits_continue() && !was_continued) {
      was_continued = true;
      parsed.answers.emplace_back("100");
    } else if (parser.state() == State::kRefused) {
      parsed.answers.push_back(std::to_string(parser.error().status));
      parsed.refused = from_request;
      break;
    } else if (parser.state() == State::kComplete) {
      keeps_alive = parser.keeps_alive();
      was_continued = false;
      from_request = bytes;
      const firn::rpc::HttpRequest request = parser.TakeRequest();
      FIRN_CHECK(request.body.size() <= kLimits.body_bytes_max, request.body.size());
      parsed.requests.push_back(WriteOut(request));
      parsed.answers.emplace_back(request.method == "HEAD" ? "200 HEAD" : "200");
    }
  }
  return parsed;
}

// Whether the request at the start of `bytes` has too many header lines, and would be refused as
// malformed even if any number were allowed.
bool IsTooLargeAndMalformed(std::string_view bytes) {
  firn::rpc::HttpLimits any_number = kLimits;
  any_number.headers_max = SIZE_MAX;
  firn::rpc::RequestParser parser(any_number);
  const std::string_view head = bytes.substr(0, parser.Feed(bytes));
  const auto lines = static_cast<std::size_t>(std::ranges::count(head, '\n'));
  return lines > kLimits.headers_max && parser.state() == State::kRefused &&
         parser.error().status == 400;
}

// A request with both faults gets 431 or 400, depending on where a read ends.
Parsed Coarse(Parsed parsed) {
  if (IsTooLargeAndMalformed(parsed.refused) && parsed.answers.back() == "431") {
    parsed.answers.back() = "400";
  }
  return parsed;
}

// Answers every request at once.
class Server {
 public:
  std::string Ask(std::string_view bytes) {
    std::array<int, 2> ends{};
    FIRN_CHECK(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0);
    const firn::posix::Descriptor client(ends[0]);
    FIRN_CHECK(::send(ends[0], bytes.data(), bytes.size(), 0) ==
               static_cast<ssize_t>(bytes.size()));
    ::shutdown(ends[0], SHUT_WR);
    FIRN_CHECK(::fcntl(ends[1], F_SETFL, O_NONBLOCK) == 0);
    server_->Serve(std::make_shared<firn::net::AcceptedSocket>(firn::posix::Descriptor(ends[1])));
    std::string answers;
    std::array<char, 4096> buffer{};
    const auto receive = [&] { return ::recv(ends[0], buffer.data(), buffer.size(), 0); };
    // libFuzzer's timer interrupts blocking calls.
    for (ssize_t size = 0; (size = firn::posix::RetryOnEintr(receive)) > 0;) {
      answers.append(buffer.data(), static_cast<std::size_t>(size));
    }
    return answers;
  }

 private:
  const std::shared_ptr<firn::Scheduler> scheduler_ = firn::MakeThreadScheduler();
  const firn::ManualClock clock_;
  const std::unique_ptr<firn::net::EventLoop> loop_ =
      firn::net::EventLoop::Start("firn-fuzz", *scheduler_, clock_).value();
  const std::unique_ptr<firn::rpc::HttpServer> server_ =
      firn::rpc::HttpServer::Start(
          {.loop = *loop_,
           .clock = clock_,
           .handle =
               [](const firn::rpc::HttpRequest&,
                  const std::shared_ptr<firn::rpc::ResponseWriter>& writer) {
                 writer->Send({.body = "HTTP/1.1 999 of the body\r\n\r\n"});
               },
           .limits = kLimits})
          .value();
};

// Splits the responses by Content-Length, as a client does.
void Check(std::string_view answers, const Parsed& parsed) {
  constexpr std::string_view kVersion = "HTTP/1.1 ";
  constexpr std::string_view kLength = "Content-Length: ";
  for (const std::string& expected : parsed.answers) {
    FIRN_CHECK(answers.starts_with(kVersion), answers);
    FIRN_CHECK(answers.substr(kVersion.size(), 3) == expected.substr(0, 3), answers);
    const std::size_t end = answers.find("\r\n\r\n") + 4;
    const std::size_t length = answers.substr(0, end).find(kLength);
    std::size_t body = 0;
    if (length != std::string_view::npos && !expected.ends_with("HEAD")) {
      body = std::stoul(std::string(answers.substr(length + kLength.size(), 10)));
    }
    answers.remove_prefix(end + body);
  }
  FIRN_CHECK(answers.empty(), answers);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  const Parsed whole = Parse(input, input.size());
  FIRN_CHECK(Coarse(Parse(input, 1 + data[0] % 17)) == Coarse(whole));
  for (const std::string& request : whole.requests) {
    if (request.contains("host: ")) {  // HTTP/1.0 needs none.
      FIRN_CHECK(Parse(request, request.size()).requests == std::vector<std::string>{request},
                 request);
    }
  }
  static Server server;
  Check(server.Ask(input), whole);
  return 0;
}
