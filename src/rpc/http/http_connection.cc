// SPDX-License-Identifier: Apache-2.0
#include "rpc/http/http_connection.h"

#include <sys/epoll.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/text/hex.h"
#include "base/text/timestamp.h"
#include "limits/limit.h"

namespace firn::rpc {

namespace {

constexpr std::size_t kOutputBytes = std::size_t{64} << 10;  // Limit for coalescing writes.
constexpr std::chrono::milliseconds kLingerTime{2'000};
constexpr int kTurnsMax = 16;  // Responses or parts to send before yielding.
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
    {413, "Content Too Large"},
    {417, "Expectation Failed"},
    {429, "Too Many Requests"},
    {431, "Request Header Fields Too Large"},
    {499, "Client Closed Request"},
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

// Monitoring endpoints are served even at the connection limit.
bool IsForMonitors(const HttpRequest& request) {
  constexpr std::array<std::string_view, 4> kPages{"/health", "/livez", "/readyz", "/metrics"};
  return (request.method == "GET" || request.method == "HEAD") &&
         std::ranges::find(kPages, request.path.substr(0, request.path.find('/', 1))) !=
             kPages.end();
}

}  // namespace

std::function<void()> HttpConnection::Waker() const {
  return [self = self_] {
    if (HttpConnection* connection = *self) {
      connection->loop_.Touch(*connection);
    }
  };
}

std::shared_ptr<ResponseAccount> HttpConnection::NewAccount() const {
  static RequestBudget unlimited{SIZE_MAX};
  return std::make_shared<ResponseAccount>(setup_.budget != nullptr ? *setup_.budget : unlimited,
                                           loop_.mailbox());
}

HttpConnection::~HttpConnection() {
  *self_ = nullptr;
  if (writer_) {
    writer_->Close();
  }
  on_close_();
}

void HttpConnection::OnReady(std::uint32_t events) {
  if ((events & (EPOLLERR | EPOLLHUP)) != 0) {
    is_finished_ = true;
    return;
  }
  has_hung_up_ = has_hung_up_ || (events & EPOLLRDHUP) != 0;
  if (phase_ == Phase::kResponding && has_hung_up_) {
    CancelResponse();
  }
  Read();
}

void HttpConnection::OnDeadline() {
  const std::chrono::nanoseconds now = loop_.now();
  if (now < std::min(read_deadline_, send_deadline_)) {
    return CheckPace();
  }
  if (now >= read_deadline_ && now < send_deadline_ && phase_ == Phase::kReading &&
      parser_.has_begun()) {
    NoteLimitReached(Limit::kStalledClient);
    return Refuse(408, parser_.state() == RequestParser::State::kBody
                           ? "timed out reading the request body"
                           : "timed out reading the request headers");
  }
  if (now >= send_deadline_) {
    NoteLimitReached(Limit::kStalledClient);
  }
  is_finished_ = true;
}

void HttpConnection::CheckPace() {
  pace_check_at_ = net::EventLoop::kNever;
  if (output_.empty()) {
    return;
  }
  ResponseAccount& account = *output_charge_.account();
  const bool is_unread = pace_.Check() && account.IsContended();
  if (is_unread || account.CheckOverrun(loop_.now())) {
    is_finished_ = true;
    NoteEviction(is_unread ? Limit::kUnreadResponse : Limit::kSlowResponse, account.budget(),
                 socket_.address(), loop_.now());
  }
}

// Reading pauses until the previous response is sent.
bool HttpConnection::MayRead() const {
  return !is_finished_ &&
         (phase_ == Phase::kLingering || (phase_ == Phase::kReading && output_.empty()));
}

void HttpConnection::Read() {
  while (MayRead()) {
    if (!input_.empty()) {
      Parse(std::exchange(input_, {}));
      continue;
    }
    const ssize_t size = socket_.Read(loop_.buffer());
    if (size <= 0) {
      is_finished_ = size == 0 || errno != EAGAIN;
      return;
    }
    if (phase_ == Phase::kLingering) {
      return;
    }
    Parse({loop_.buffer().data(), static_cast<std::size_t>(size)});
  }
}

void HttpConnection::Parse(std::string_view bytes) {
  while (!bytes.empty() && phase_ == Phase::kReading) {
    const RequestParser::State before = parser_.state();
    if (!parser_.has_begun()) {  // Start the header timeout; a new connection's is already running.
      read_deadline_ = std::min(read_deadline_, loop_.now() + limits_.header_time);
    }
    bytes.remove_prefix(parser_.Feed(bytes));
    if (ChargeBody()) {
      NoteProgress(before);
    } else {
      Refuse(503, "in-flight requests have used up --request-memory: try again");
    }
  }
  if (phase_ == Phase::kReading || phase_ == Phase::kResponding) {
    input_ = bytes;
  }
}

void HttpConnection::NoteProgress(RequestParser::State before) {
  switch (parser_.state()) {
    case RequestParser::State::kHeaders: return;
    case RequestParser::State::kRefused:
      return Refuse(parser_.error().status, parser_.error().reason);
    case RequestParser::State::kComplete: return Handle();
    case RequestParser::State::kBody: break;
  }
  if (before == RequestParser::State::kHeaders) {
    read_deadline_ = loop_.now() + limits_.body_time;
    if (parser_.awaits_continue()) {
      Send(std::string(kContinue));
    }
  }
}

bool HttpConnection::ChargeBody() {
  if (setup_.budget == nullptr || parser_.body_bytes() == 0) {
    return true;
  }
  if (charge_ == nullptr) {
    charge_ = std::make_shared<BodyCharge>(*setup_.budget);
  }
  return charge_->Resize(parser_.body_bytes());
}

void HttpConnection::Handle() {
  keeps_alive_ = parser_.keeps_alive() && !slot_->is_spare() && !is_stopping_;
  is_http_1_0_ = parser_.is_http_1_0();
  HttpRequest request = parser_.TakeRequest();
  request.charge = std::move(charge_);
  is_for_head_ = request.method == "HEAD";
  if (slot_->is_spare() && !IsForMonitors(request)) {
    return Refuse(503, "connection limit reached: try again, or use another node");
  }
  request.has_certificate = socket_.HasCertificate();
  request.certificate_name = socket_.CertificateName();
  request.address = socket_.address();
  request.trust = socket_.trust();
  phase_ = Phase::kResponding;
  read_deadline_ = net::EventLoop::kNever;
  has_sent_head_ = false;
  socket_.NoteRequest();
  slot_->MarkBusy();
  writer_ = std::make_shared<ResponseWriter>(
      output_charge_.account(), limits_.stream_bytes_max,
      [mailbox = loop_.mailbox(), wake = Waker()] { mailbox->Post(wake); });
  setup_.handle(std::move(request), ResponseWriter::HandleOf(writer_));
  if (has_hung_up_) {
    CancelResponse();
  }
}

// A half-closed client still gets a complete response, but not a stream.
void HttpConnection::CancelResponse() {
  is_finished_ = is_finished_ || has_sent_head_;
  writer_->Cancel();
}

void HttpConnection::TakeResponse() {
  if (phase_ != Phase::kResponding) {
    return;
  }
  ResponseWriter::Output output = writer_->Take();
  if (output.response) {
    SendHead(*output.response, output.is_stream);
    if (!output.is_stream && !is_for_head_) {
      Send(std::move(output.response->body));
    }
    is_finished_ = is_finished_ || (output.is_stream && has_hung_up_);
  }
  SendPart(output.parts);
  if (!output.has_ended) {
    return;
  }
  if (output.was_dropped && !has_sent_head_) {
    return Refuse(500, "the handler sent no response");
  }
  is_finished_ = is_finished_ || output.was_dropped;
  EndResponse();
}

void HttpConnection::SendHead(const HttpResponse& response, bool is_stream) {
  has_sent_head_ = true;
  is_chunked_ = is_stream && !is_http_1_0_;
  keeps_alive_ = keeps_alive_ && !is_stopping_ && (!is_stream || is_chunked_);
  std::string head = "HTTP/1.1 " + std::to_string(response.status) + " ";
  head.append(ReasonOf(response.status)).append("\r\nDate: ");
  head += text::HttpDate(setup_.clock.UnixNow()) + "\r\nContent-Type: " + response.type;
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
  std::string chunk = text::HexNumber(part.size()) + "\r\n";
  chunk.reserve(chunk.size() + part.size() + 2);
  chunk.append(part).append("\r\n");
  Send(std::move(chunk));
}

void HttpConnection::EndResponse() {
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
  read_deadline_ = loop_.now() + limits_.idle_time;
  slot_->MarkIdle();
}

// Closes the connection, because the end of a rejected request is unknown.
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
  read_deadline_ = net::EventLoop::kNever;
  input_.clear();
  static_cast<void>(parser_.TakeRequest());
  charge_.reset();
  slot_->MarkIdle();
}

void HttpConnection::Stop() {
  is_stopping_ = true;
  keeps_alive_ = false;
  if (phase_ == Phase::kResponding) {
    writer_->Cancel();
  } else if (phase_ == Phase::kReading) {
    Close();
  }
  is_finished_ = is_finished_ || phase_ == Phase::kLingering;
  loop_.Touch(*this);
}

void HttpConnection::Abort() {
  is_finished_ = true;
  loop_.Touch(*this);
}

// Coalesces small writes.
void HttpConnection::Send(std::string bytes) {
  if (bytes.empty()) {
    return;
  }
  output_charge_.Resize(output_charge_.bytes() + bytes.size());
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
      is_finished_ = size == 0 || errno != EAGAIN;
      break;
    }
    sent_ += static_cast<std::size_t>(size);
    pace_.NoteRead(static_cast<std::size_t>(size));
    sent_of_first_ += static_cast<std::size_t>(size);
    if (sent_of_first_ == output_.front().size()) {
      output_.pop_front();
      output_charge_.Resize(output_charge_.bytes() - std::exchange(sent_of_first_, 0));
    }
  }
  if (pace_.is_reader()) {
    output_charge_.account()->NoteReader();
  }
  if (output_.empty()) {  // The check stays due, or a stream of short parts would escape it.
    pace_.NoteProgress();
    send_deadline_ = net::EventLoop::kNever;
    return;
  }
  pace_check_at_ = std::min(pace_check_at_, loop_.now() + ReadPace::kCheckInterval);
  if (send_deadline_ == net::EventLoop::kNever || sent_ >= limits_.send_bytes_min) {
    send_deadline_ = loop_.now() + limits_.send_time;
    sent_ = 0;
  }
}

bool HttpConnection::Flush() {
  for (int turn = 0; !is_finished_; ++turn) {
    const Phase before = phase_;
    if (output_.empty()) {
      TakeResponse();
    }
    // A response can end without further output, and no event announces a buffered request.
    if (output_.empty() && phase_ == before) {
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
      loop_.Post(Waker());
      break;
    }
  }
  if (!is_finished_ && output_.empty() && phase_ == Phase::kClosing) {
    socket_.EndWriting();
    phase_ = Phase::kLingering;
    read_deadline_ = loop_.now() + kLingerTime;
    is_finished_ = is_stopping_;
  }
  if (!is_finished_) {
    SetNext();
  }
  return !is_finished_;
}

void HttpConnection::SetNext() {
  std::uint32_t events = 0;
  if (!has_hung_up_) {
    events |= EPOLLRDHUP;
  }
  if (MayRead() && !socket_.is_busy()) {
    events |= EPOLLIN;
  }
  if (!output_.empty() || (MayRead() && socket_.needs_writing_to_read())) {
    events |= EPOLLOUT;
  }
  loop_.Watch(*this, events);
  loop_.SetDeadline(*this, std::min({read_deadline_, send_deadline_, pace_check_at_}));
}

}  // namespace firn::rpc
