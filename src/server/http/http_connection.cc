// SPDX-License-Identifier: Apache-2.0
#include "server/http/http_connection.h"

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>
#include <utility>

namespace firn::server {
namespace {

constexpr std::size_t kOutputBytes = std::size_t{64} << 10;  // In front of the socket.
constexpr std::chrono::milliseconds kLingerTime{2'000};
constexpr int kTurnsMax = 16;  // Answers, or parts of one, until others have their turn.
constexpr std::string_view kContinue = "HTTP/1.1 100 Continue\r\n\r\n";

constexpr std::array<std::pair<int, std::string_view>, 18> kReasons{{
    {200, "OK"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {408, "Request Timeout"},
    {409, "Conflict"},
    {412, "Precondition Failed"},
    {413, "Content Too Large"},
    {417, "Expectation Failed"},
    {429, "Too Many Requests"},
    {431, "Request Header Fields Too Large"},
    {500, "Internal Server Error"},
    {501, "Not Implemented"},
    {503, "Service Unavailable"},
    {504, "Gateway Timeout"},
    {505, "HTTP Version Not Supported"},
}};

std::string_view ReasonOf(int status) {
  const auto found = std::ranges::find(kReasons, status, &std::pair<int, std::string_view>::first);
  return found == kReasons.end() ? "" : found->second;
}

// As RFC 9110 wants it: "Sun, 06 Nov 1994 08:49:37 GMT".
std::string DateOf(std::chrono::milliseconds unix_time) {
  const std::time_t seconds = std::chrono::duration_cast<std::chrono::seconds>(unix_time).count();
  std::tm utc{};
  std::array<char, 40> text{};
  ::gmtime_r(&seconds, &utc);
  const std::size_t size = std::strftime(text.data(), text.size(), "%a, %d %b %Y %T GMT", &utc);
  return {text.data(), size};
}

std::string HexOf(std::size_t number) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  do {
    text.insert(text.begin(), kDigits[number % 16]);
    number /= 16;
  } while (number != 0);
  return text;
}

}  // namespace

bool IsForMonitors(const HttpRequest& request) {
  constexpr std::array<std::string_view, 4> kPages{"/health", "/livez", "/readyz", "/metrics"};
  return (request.method == "GET" || request.method == "HEAD") &&
         std::ranges::find(kPages, request.path) != kPages.end();
}

// How a writer in another thread reaches the connection, while there is one.
class HttpConnection::Link {
 public:
  Link(EventLoop& loop, HttpConnection& connection) : loop_(loop), connection_(&connection) {}
  void Cut() { connection_ = nullptr; }
  void Wake() const {
    if (connection_ != nullptr) {
      loop_.Touch(*connection_);
    }
  }

 private:
  EventLoop& loop_;
  HttpConnection* connection_;
};

HttpConnection::HttpConnection(Setup setup)
    : service_(setup.service),
      socket_(std::move(setup.socket)),
      id_(setup.id),
      is_spare_(setup.is_spare),
      on_end_(std::move(setup.on_end)),
      link_(std::make_shared<Link>(service_.loop, *this)),
      parser_(service_.limits),
      read_deadline_(service_.loop.now() + service_.limits.header_time) {}

HttpConnection::~HttpConnection() {
  link_->Cut();
  if (writer_) {
    writer_->Close();
  }
  service_.body_bytes -= counted_body_;
  service_.quota.Remove(id_);
  on_end_();
}

void HttpConnection::OnReady(std::uint32_t events) {
  if ((events & (EPOLLERR | EPOLLHUP)) != 0) {
    is_over_ = true;
    return;
  }
  has_hung_up_ = has_hung_up_ || (events & EPOLLRDHUP) != 0;
  if (phase_ == Phase::kAnswering && has_hung_up_) {
    CancelAnswer();
  }
  Read();
}

void HttpConnection::OnDeadline() {
  const std::chrono::nanoseconds now = service_.loop.now();
  if (now >= read_deadline_ && now < send_deadline_ && phase_ == Phase::kReading &&
      parser_.has_begun()) {
    return Refuse(408, parser_.state() == RequestParser::State::kBody
                           ? "the body took too long"
                           : "request line and headers took too long");
  }
  is_over_ = true;
}

// A client who has not taken the last answer is not read from.
bool HttpConnection::MayRead() const {
  return !is_over_ &&
         (phase_ == Phase::kLingering || (phase_ == Phase::kReading && output_.empty()));
}

void HttpConnection::Read() {
  while (MayRead()) {
    if (!input_.empty()) {
      Parse(std::exchange(input_, {}));
      continue;
    }
    const ssize_t size = socket_.Read(service_.loop.buffer());
    if (size <= 0) {
      is_over_ = size == 0 || errno != EAGAIN;
      return;
    }
    if (phase_ == Phase::kLingering) {
      return;
    }
    Parse({service_.loop.buffer().data(), static_cast<std::size_t>(size)});
  }
}

void HttpConnection::Parse(std::string_view bytes) {
  while (!bytes.empty() && phase_ == Phase::kReading) {
    const RequestParser::State before = parser_.state();
    if (!parser_.has_begun()) {  // Idle until now, or new: then the time runs already.
      read_deadline_ = std::min(read_deadline_, service_.loop.now() + service_.limits.header_time);
    }
    bytes.remove_prefix(parser_.Feed(bytes));
    CountBody();
    if (service_.body_bytes > service_.limits.bodies_bytes_max && counted_body_ > 0) {
      Refuse(503, "too many bodies are being received: try again");
    } else {
      NoteProgress(before);
    }
  }
  if (phase_ == Phase::kReading || phase_ == Phase::kAnswering) {
    input_ = bytes;
  }
}

void HttpConnection::NoteProgress(RequestParser::State before) {
  switch (parser_.state()) {
    case RequestParser::State::kHeaders: return;
    case RequestParser::State::kRefused:
      return Refuse(parser_.refusal().status, parser_.refusal().reason);
    case RequestParser::State::kComplete: return Handle();
    case RequestParser::State::kBody: break;
  }
  if (before == RequestParser::State::kHeaders) {
    read_deadline_ = service_.loop.now() + service_.limits.body_time;
    if (parser_.awaits_continue()) {
      Send(std::string(kContinue));
    }
  }
}

void HttpConnection::CountBody() {
  const std::size_t now = parser_.body_bytes();
  service_.body_bytes += now - counted_body_;
  counted_body_ = now;
}

void HttpConnection::Handle() {
  keeps_alive_ = parser_.keeps_alive() && !is_spare_ && !service_.is_stopping;
  is_http_1_0_ = parser_.is_http_1_0();
  HttpRequest request = parser_.TakeRequest();
  CountBody();
  is_for_head_ = request.method == "HEAD";
  if (is_spare_ && !IsForMonitors(request)) {
    return Refuse(503, "all connections are taken: try again, or ask another node");
  }
  request.certificate_name = socket_.CertificateName();
  request.address = socket_.address();
  phase_ = Phase::kAnswering;
  read_deadline_ = EventLoop::kNever;
  has_begun_answer_ = false;
  socket_.NoteRequest();
  service_.quota.BeginAnswer(id_);
  writer_.reset(new ResponseWriter(service_.limits.stream_bytes_max,
                                   [mailbox = service_.loop.mailbox(), link = link_] {
                                     mailbox->Post([link] { link->Wake(); });
                                   }));
  service_.handle(std::move(request), ResponseWriter::HandleOf(writer_));
  if (has_hung_up_) {
    CancelAnswer();
  }
}

// A client who says no more still gets an answer that is whole, but no stream.
void HttpConnection::CancelAnswer() {
  is_over_ = is_over_ || has_begun_answer_;
  writer_->Cancel();
}

void HttpConnection::TakeAnswer() {
  if (phase_ != Phase::kAnswering) {
    return;
  }
  ResponseWriter::News news = writer_->Take();
  if (news.response) {
    SendHead(*news.response, news.is_stream);
    if (!news.is_stream && !is_for_head_) {
      Send(std::move(news.response->body));
    }
    is_over_ = is_over_ || (news.is_stream && has_hung_up_);
  }
  SendPart(news.parts);
  if (!news.has_ended) {
    return;
  }
  if (news.was_dropped && !has_begun_answer_) {
    return Refuse(500, "the request was not answered");
  }
  is_over_ = is_over_ || news.was_dropped;
  EndAnswer();
}

void HttpConnection::SendHead(const HttpResponse& response, bool is_stream) {
  has_begun_answer_ = true;
  is_chunked_ = is_stream && !is_http_1_0_;
  keeps_alive_ = keeps_alive_ && !service_.is_stopping && (!is_stream || is_chunked_);
  std::string head = "HTTP/1.1 " + std::to_string(response.status) + " ";
  head.append(ReasonOf(response.status)).append("\r\nDate: ");
  head += DateOf(service_.clock.UnixNow()) + "\r\nContent-Type: " + response.type;
  if (!is_stream) {
    head += "\r\nContent-Length: " + std::to_string(response.body.size());
  } else if (is_chunked_) {
    head += "\r\nTransfer-Encoding: chunked";
  }
  if (!keeps_alive_) {
    head += "\r\nConnection: close";
  } else if (is_http_1_0_) {
    head += "\r\nConnection: keep-alive";
  }
  Send(head + "\r\n\r\n");
}

void HttpConnection::SendPart(std::string_view part) {
  if (part.empty() || is_for_head_) {
    return;
  }
  if (!is_chunked_) {
    return Send(std::string(part));
  }
  std::string chunk = HexOf(part.size()) + "\r\n";
  chunk.append(part).append("\r\n");
  Send(std::move(chunk));
}

void HttpConnection::EndAnswer() {
  if (is_chunked_ && !is_for_head_) {
    Send("0\r\n\r\n");
  }
  is_chunked_ = false;
  is_for_head_ = false;
  writer_.reset();
  if (!keeps_alive_) {
    return Close();
  }
  phase_ = Phase::kReading;
  read_deadline_ = service_.loop.now() + service_.limits.idle_time;
  service_.quota.EndAnswer(id_);
}

// Where a request ends that is refused is not known: nothing can follow it.
void HttpConnection::Refuse(int status, const std::string& reason) {
  if (phase_ == Phase::kClosing) {
    return;
  }
  keeps_alive_ = false;
  SendHead({.status = status, .type = "text/plain; charset=utf-8", .body = reason + "\n"}, false);
  if (!is_for_head_) {
    Send(reason + "\n");
  }
  writer_.reset();
  Close();
}

void HttpConnection::Close() {
  phase_ = Phase::kClosing;
  read_deadline_ = EventLoop::kNever;
  input_.clear();
  static_cast<void>(parser_.TakeRequest());
  CountBody();
  service_.quota.EndAnswer(id_);
}

void HttpConnection::Stop() {
  keeps_alive_ = false;
  if (phase_ == Phase::kAnswering) {
    writer_->Cancel();
  } else if (phase_ == Phase::kReading) {
    Close();
  }
  is_over_ = is_over_ || phase_ == Phase::kLingering;
  service_.loop.Touch(*this);
}

void HttpConnection::Cut() {
  is_over_ = true;
  service_.loop.Touch(*this);
}

// Short pieces leave together.
void HttpConnection::Send(std::string bytes) {
  if (bytes.empty()) {
    return;
  }
  if (output_.empty() || output_.back().size() + bytes.size() > kOutputBytes) {
    output_.push_back(std::move(bytes));
  } else {
    output_.back() += bytes;
  }
}

void HttpConnection::WriteOutput() {
  while (!output_.empty()) {
    const ssize_t size = socket_.Write(std::string_view(output_.front()).substr(sent_of_first_));
    if (size <= 0) {
      is_over_ = size == 0 || errno != EAGAIN;
      break;
    }
    sent_ += static_cast<std::size_t>(size);
    sent_of_first_ += static_cast<std::size_t>(size);
    if (sent_of_first_ == output_.front().size()) {
      output_.pop_front();
      sent_of_first_ = 0;
    }
  }
  if (output_.empty()) {
    send_deadline_ = EventLoop::kNever;
  } else if (send_deadline_ == EventLoop::kNever || sent_ >= service_.limits.send_bytes_min) {
    send_deadline_ = service_.loop.now() + service_.limits.send_time;
    sent_ = 0;
  }
}

bool HttpConnection::Flush() {
  for (int turn = 0; !is_over_; ++turn) {
    if (output_.empty()) {
      TakeAnswer();
    }
    if (output_.empty()) {
      break;
    }
    WriteOutput();
    if (!output_.empty()) {
      break;
    }
    if (!input_.empty() || socket_.HasBufferedInput()) {
      Read();
    }
    if (turn == kTurnsMax) {
      service_.loop.Post([link = link_] { link->Wake(); });
      break;
    }
  }
  if (!is_over_ && output_.empty() && phase_ == Phase::kClosing) {
    socket_.EndWriting();
    phase_ = Phase::kLingering;
    read_deadline_ = service_.loop.now() + kLingerTime;
    is_over_ = service_.is_stopping;
  }
  if (!is_over_) {
    SetNext();
  }
  return !is_over_;
}

void HttpConnection::SetNext() {
  std::uint32_t events = 0;
  if (!has_hung_up_) {
    events |= EPOLLRDHUP;
  }
  if (MayRead()) {
    events |= EPOLLIN;
  }
  if (!output_.empty() || (MayRead() && socket_.needs_writing_to_read())) {
    events |= EPOLLOUT;
  }
  service_.loop.Watch(*this, events);
  service_.loop.SetDeadline(*this, std::min(read_deadline_, send_deadline_));
}

}  // namespace firn::server
