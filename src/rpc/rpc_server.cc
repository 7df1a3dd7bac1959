// SPDX-License-Identifier: Apache-2.0
#include "rpc/rpc_server.h"

#include <sys/epoll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>

#include "base/check.h"
#include "net/stream_socket.h"
#include "rpc/library_log.h"
#include "rpc/read_pace.h"

namespace firn::rpc {

// Moves bytes between a socket and its session.
class RpcServer::Connection final : public net::EventLoop::Connection,
                                    private Http2Session::Transport {
 public:
  Connection(RpcServer& server, Loop& loop, const std::shared_ptr<net::AcceptedSocket>& accepted)
      : loop_(loop),
        socket_(accepted, server.tls_.get(), *loop.events, *this),
        state_(server.NewConnectionState(loop)) {
    LimitUnsentBytesInKernel(socket_.descriptor());
    state_->list = accepted->options().list;
    session_.emplace(server.options_.session, state_, static_cast<Transport&>(*this));
    loop_.connections.insert(this);
  }
  ~Connection() override {
    is_closed_ = true;
    session_.reset();
    loop_.connections.erase(this);
    --loop_.assigned;
  }

  int descriptor() const override { return socket_.descriptor(); }
  Http2Session* session() { return session_ ? &*session_ : nullptr; }
  void Close() { is_closed_ = true; }

  // Reads about one buffer a round, so that a busy connection cannot starve the others. TLS yields
  // one record at a time. epoll cannot see what OpenSSL has read ahead, so that is always consumed.
  void OnReady(std::uint32_t events) override {
    if (socket_.is_busy()) {  // Only a hang-up or an error is reported.
      return Close();
    }
    if ((events & ~EPOLLOUT) == 0 && !socket_.needs_writing_to_read()) {
      return;
    }
    const std::span<char> buffer = loop_.events->buffer();
    std::size_t total = 0;
    do {
      socket_.SetReadAhead(total < buffer.size());
      const ssize_t size =
          session_ ? socket_.Read(buffer) : ::read(descriptor(), buffer.data(), buffer.size());
      if (size <= 0) {
        is_closed_ = is_closed_ || size == 0 || errno != EAGAIN;
        return;
      }
      total += static_cast<std::size_t>(size);
      Receive({buffer.data(), static_cast<std::size_t>(size)});
    } while (session_ && socket_.HasBufferedInput());
  }

  void OnDeadline() override { session_ ? session_->OnTimer() : Close(); }

  bool Flush() override {
    if (is_closed_ || !session_) {
      return !is_closed_;
    }
    // SETTINGS go out before the client's preface arrives: grpcio may not reconnect otherwise.
    const bool has_more = !socket_.is_handshaking() && WriteOutput();
    if (is_closed_ || session_->has_failed()) {
      return false;
    }
    if (!has_more && session_->IsFinished()) {
      Linger();
      return true;
    }
    loop_.events->Watch(*this, (session_->WantsInput() && !socket_.is_busy() ? EPOLLIN : 0U) |
                                   (has_more || socket_.needs_writing_to_read() ? EPOLLOUT : 0U));
    loop_.events->SetDeadline(*this, session_->next_timer());
    return true;
  }

 private:
  static constexpr std::size_t kWriteBytes = std::size_t{256} << 10;  // Per round.
  static constexpr std::chrono::seconds kLingerTimeout{1};

  std::chrono::nanoseconds Now() const override { return loop_.events->now(); }
  void RequestFlush() override {
    if (!is_closed_) {
      loop_.events->Touch(*this);
    }
  }

  void Receive(std::string_view bytes) {
    if (!std::exchange(has_input_, true)) {  // The TLS handshake is complete.
      state_->address = socket_.address();
      state_->has_certificate = socket_.HasCertificate();
      state_->certificate_name = socket_.CertificateName();
      state_->trust = socket_.trust();
    }
    if (session_) {
      session_->Receive(bytes);
      if (session_->has_seen_request()) {
        socket_.NoteRequest();
      }
    }
  }

  // Returns whether more is waiting to be written.
  bool WriteOutput() {
    if (!unsent_.empty()) {
      if (const std::string_view rest = Write(unsent_); rest.size() < unsent_.size()) {
        std::string(rest).swap(unsent_);
      }
    }
    loop_.output.clear();
    const bool has_more = session_->Produce(loop_.output, unsent_.empty() ? kWriteBytes : 0);
    unsent_.append(Write(loop_.output));
    session_->NoteUnsent(unsent_.size());
    return has_more || !unsent_.empty();
  }

  // Returns what the socket did not take.
  std::string_view Write(std::string_view bytes) {
    while (!bytes.empty()) {
      const ssize_t size = socket_.Write(bytes);
      if (size <= 0) {
        is_closed_ = size == 0 || errno != EAGAIN;
        break;
      }
      bytes.remove_prefix(static_cast<std::size_t>(size));
    }
    return bytes;
  }

  // Closing a socket with unread input resets it, and the client could lose the last responses.
  void Linger() {
    session_.reset();
    socket_.EndWriting();
    loop_.events->Watch(*this, EPOLLIN);
    loop_.events->SetDeadline(*this, Now() + kLingerTimeout);
  }

  Loop& loop_;
  net::StreamSocket socket_;
  const std::shared_ptr<ConnectionState> state_;
  std::string unsent_;
  bool has_input_ = false;
  bool is_closed_ = false;
  std::optional<Http2Session> session_;  // Empty while lingering.
};

Result<std::unique_ptr<RpcServer>> RpcServer::Start(Options options) {
  CaptureLibraryLog();
  std::unique_ptr<RpcServer> server(new RpcServer(std::move(options)));
  const Options& used = server->options_;
  FIRN_TRY_ASSIGN(server->tls_,
                  net::TlsAcceptor::Start({used.tls, used.client_certificates, "h2",
                                           used.tls_threads, used.scheduler, used.clock, "grpc"}));
  // Enough for a hundred small calls, but the loops together keep at most 1/128 of the budget.
  const std::size_t spare_max =
      std::min(std::size_t{256} << 10, used.budget.limit / 128 / used.loops);
  for (std::size_t i = 0; i < used.loops; ++i) {
    std::unique_ptr<Loop> loop(new Loop{.budget = {used.budget, spare_max}});
    FIRN_TRY_ASSIGN(loop->events, net::EventLoop::Start("firn-calls", used.scheduler, used.clock));
    server->loops_.push_back(std::move(loop));
  }
  return server;
}

RpcServer::~RpcServer() { Shutdown(std::chrono::milliseconds(0)); }

// Round robin only breaks ties. By itself it would put all long-lived connections on a few loops if
// short ones, such as probes or a client's search for the leader, arrive between them.
RpcServer::Loop& RpcServer::ChooseLoop() {
  const std::size_t first = next_loop_++;
  Loop* chosen = loops_[first % loops_.size()].get();
  for (std::size_t i = 1; i < loops_.size(); ++i) {
    Loop* const loop = loops_[(first + i) % loops_.size()].get();
    chosen = loop->assigned < chosen->assigned ? loop : chosen;
  }
  return *chosen;
}

void RpcServer::Serve(std::shared_ptr<net::AcceptedSocket> socket) {
  Loop& loop = ChooseLoop();
  ++loop.assigned;
  loop.events->Post([this, &loop, socket = std::move(socket)] {
    if (!is_going_away_) {
      loop.events->Add(std::make_unique<Connection>(*this, loop, socket), EPOLLIN);
    }
  });
}

std::shared_ptr<ConnectionState> RpcServer::NewConnectionState(Loop& loop) {
  const auto destroy = [this](ConnectionState* state) {
    const std::unique_ptr<ConnectionState> destroyed(state);
    MutexLock lock(mutex_);
    --connection_count_;
    changed_.NotifyAll();
  };
  MutexLock lock(mutex_);
  ++connection_count_;
  return {new ConnectionState{.budget = ConnectionBudget(options_.budget, &loop.budget),
                              .mailbox = loop.events->mailbox()},
          destroy};
}

std::size_t RpcServer::connection_count() const {
  MutexLock lock(mutex_);
  return connection_count_;
}

void RpcServer::ForEachConnection(const std::function<void(Connection&)>& visit) {
  for (const std::unique_ptr<Loop>& loop : loops_) {
    loop->events->PostAndWait([&] {
      for (Connection* connection : loop->connections) {
        visit(*connection);
        loop->events->Touch(*connection);
      }
    });
  }
}

void RpcServer::BeginDrain() {
  ForEachConnection([](Connection& connection) {
    if (Http2Session* session = connection.session()) {
      session->BeginDrain();
    }
  });
}

void RpcServer::GoAway() {
  is_going_away_ = true;
  ForEachConnection([](Connection& connection) {
    if (Http2Session* session = connection.session()) {
      session->GoAway();
    }
  });
}

void RpcServer::Shutdown(std::chrono::milliseconds grace) {
  GoAway();
  BeginDrain();
  {
    const std::chrono::nanoseconds deadline = options_.clock.Now() + grace;
    MutexLock lock(mutex_);
    while (connection_count_ > 0 && options_.clock.Now() < deadline) {
      changed_.WaitFor(mutex_, deadline - options_.clock.Now());
    }
  }
  ForEachConnection(&Connection::Close);
  MutexLock lock(mutex_);
  while (connection_count_ > 0) {
    changed_.Wait(mutex_);
  }
}

}  // namespace firn::rpc
