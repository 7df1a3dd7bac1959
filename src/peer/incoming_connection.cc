// SPDX-License-Identifier: Apache-2.0
#include "peer/incoming_connection.h"

#include <netinet/tcp.h>
#include <sys/socket.h>

#include <asio/post.hpp>
#include <cstring>
#include <utility>

#include "env/deferral_scope.h"
#include "net/network_address.h"
#include "net/socket_address.h"
#include "peer/peer_acceptor.h"

namespace firn {

namespace {

constexpr std::size_t kReadBytes = std::size_t{64} << 10;
constexpr std::size_t kReadsPerAckDelay = 64;  // See DelayAcks.
constexpr const char* kUntrustedDialler =
    "without peer certificates, a node admits only its own user, that user's group and root: run "
    "all members as one user, or set peer-tls-certificate";

std::string RemoteAddress(PeerSocket& socket) {
  asio::error_code error;
  const PeerEndpoint endpoint = socket.remote_endpoint(error);
  if (error) {
    return "an unknown address";
  }
  net::SocketAddress address;
  std::memcpy(&address.storage, endpoint.data(), endpoint.size());
  return address.family() == AF_UNIX
             ? "a Unix socket"
             : net::Format({net::AddressOfPeer(socket.native_handle()), address.port()});
}

}  // namespace

IncomingConnection::IncomingConnection(TransportCore& core, PeerSocket socket, bool has_tls,
                                       PeerAcceptor& acceptor)
    : PeerStream(core, std::move(socket), has_tls),
      acceptor_(acceptor),
      descriptor_(socket_.native_handle()),
      from_(RemoteAddress(socket_)),
      decoder_(core.config.frame_bytes_max) {}

void IncomingConnection::Start() {
  core_.stats.Update([](PeerTransportStatistics& all) {
    ++all.accepted;
    ++all.incoming_handshakes;
  });
  SetTimer(core_.config.handshake_timeout, [this] {
    if (is_reading_) {
      return;
    }
    const std::string waited = std::to_string(core_.config.handshake_timeout.count()) + " ms";
    if (is_open_) {
      Disconnect(LossCause::kStalled, "sending the handshake reply timed out after " + waited);
    } else {
      Refuse(HandshakeError::kTimeout, "no hello in " + waited);
    }
  });
  Secure(asio::ssl::stream_base::server, [this] {
    ReadPreamble([this](const Preamble& preamble) {
      ReadHandshake(preamble.body_bytes, [this, preamble] {
        JudgeDialler(
            [this, preamble] { preamble.is_call ? OnCall(preamble) : OnHello(preamble.version); });
      });
    });
  });
}

// Sets is_trusted_, and calls `next` unless the connection has ended meanwhile.
void IncomingConnection::JudgeDialler(std::function<void()> next) {
  const net::LocalCallers* const local = core_.config.local_callers.get();
  const bool is_verified =
      native_tls() != nullptr && !core_.config.tls.files().policy.trusts_any_issuer;
  if (local == nullptr || is_verified) {
    is_trusted_ = true;
    return next();
  }
  const net::Caller caller = local->Identify(descriptor_);
  // As after a pause of this node. It needs no operator, unlike the refusal of another user.
  if (local->are_named() && !caller.is_unix_socket && !caller.user) {
    return Refuse(HandshakeError::kUnreachable, "it has closed the connection");
  }
  const auto resume = [this, weak = weak_from_this(), next = std::move(next)](net::Trust trust) {
    if (const auto alive = weak.lock(); alive && !is_closed_) {
      is_trusted_ = trust != net::Trust::kNone;
      next();
    }
  };
  if (!net::LocalCallers::NeedsNameService(caller)) {
    return resume(local->TrustIn(caller));
  }
  core_.handshakes.Submit([&io = core_.io, local, caller, resume] {
    asio::post(io, std::bind_front(resume, local->TrustIn(caller)));
  });
}

void IncomingConnection::OnCall(const Preamble& preamble) {
  if (!is_trusted_) {
    return Refuse(HandshakeError::kCertificate, kUntrustedDialler);
  }
  const Result<std::string_view> request = DecodeCall(preamble, input_);
  if (!request) {
    return Refuse(HandshakeError::kNotAPeer, request.error().context);
  }
  if (!core_.events.call) {
    return Refuse(HandshakeError::kUnreachable, "this node is starting");
  }
  const auto is_from = [this](NodeId node, const std::string& address) {
    return CertificateNames(node, address);
  };
  const auto reply = [this, &io = core_.io, weak = weak_from_this()](const std::string& bytes) {
    asio::post(io, [this, weak, bytes] {
      if (const auto alive = weak.lock(); alive && !is_closed_) {
        SendReply(bytes);
      }
    });
  };
  if (!core_.events.call({*request, is_from, reply})) {
    Refuse(HandshakeError::kNotAPeer, "malformed call");
  }
}

void IncomingConnection::SendReply(const std::string& reply) {
  WriteHandshake(EncodeCall(reply), [this](const asio::error_code&, std::size_t) {
    core_.stats.Update([](PeerTransportStatistics& all) { --all.incoming_handshakes; });
    End();
  });
}

void IncomingConnection::OnHello(std::uint32_t version) {
  Result<Hello> hello =
      version == kPeerVersion
          ? DecodeHello(input_)
          : Error{ErrorCode::kUnsupported, "it speaks version " + std::to_string(kPeerVersion) +
                                               ", the dialler " + std::to_string(version)};
  if (hello) {
    hello_ = *std::move(hello);
    SendAnswer(AnswerTo(hello_));
  } else if (hello.error().code == ErrorCode::kUnsupported) {
    SendAnswer(RejectHello(core_.config.identity,
                           {.why = HandshakeError::kVersion, .text = hello.error().context}));
  } else {
    Refuse(HandshakeError::kNotAPeer, hello.error().context);
  }
}

Answer IncomingConnection::AnswerTo(const Hello& hello) {
  const Identity& self = core_.config.identity;
  if (!is_trusted_) {
    return RejectHello(self, {.why = HandshakeError::kCertificate, .text = kUntrustedDialler});
  }
  const auto known = core_.members.find(hello.from);
  Answer answer =
      CheckHello(hello, self, known == core_.members.end() ? "" : known->second.directory);
  if (!answer.refused && !CertificateNames(hello.from, hello.address)) {
    answer.refused = Refused{HandshakeError::kCertificate,
                             "the dialler's certificate does not name node " +
                                 std::to_string(hello.from.value) + " at " + hello.address};
  }
  if (!answer.refused) {
    answer.refused = acceptor_.Admit(*this);
  } else if (answer.refused->why == HandshakeError::kOtherCluster && hello.to_member &&
             core_.events.claimed && CertificateNames(hello.from, hello.address)) {
    core_.events.claimed({hello.cluster, hello.from, hello.address, hello.to});
  }
  is_open_ = !answer.refused;
  return answer;
}

void IncomingConnection::SendAnswer(const Answer& answer) {
  if (is_open_) {
    core_.stats.Update([this](PeerTransportStatistics& all) {
      --all.incoming_handshakes;
      ++all.IncomingOpen(hello_.channel);
    });
  }
  WriteHandshake(Encode(answer), [this, answer](const asio::error_code& error, std::size_t) {
    if (answer.refused) {
      return Refuse(answer.refused->why, answer.refused->text);
    }
    if (error) {
      return Disconnect(LossCause::kClosed, Describe(error));
    }
    is_reading_ = true;
    input_.resize(kReadBytes);
    StartIdleTimer();
    Read();
  });
}

void IncomingConnection::StartIdleTimer() {
  SetTimer(core_.config.silence_max, [this] {
    if (!std::exchange(has_read_, false)) {
      Disconnect(LossCause::kSilent, "no data received for " +
                                         std::to_string(core_.config.silence_max.count()) + " ms");
    } else {
      StartIdleTimer();
    }
  });
}

void IncomingConnection::Read() {
  ReadSome([this](const asio::error_code& error, std::size_t bytes) {
    if (error) {
      const bool is_cut = !decoder_.is_between_frames();
      Disconnect(LossCause::kClosed,
                 Describe(error) + (is_cut ? ", in the middle of a frame" : ""));
    } else if (const Result<void> delivered = Deliver({input_.data(), bytes}); !delivered) {
      Disconnect(LossCause::kMalformed, delivered.error().context);
    } else {
      Read();
    }
  });
}

// Linux acknowledges every small segment on a connection that carries no replies. This makes it
// acknowledge every second one, as on other connections. It forgets the option after a pause.
void IncomingConnection::DelayAcks() {
  if (++reads_ % kReadsPerAckDelay == 0) {
    const int off = 0;
    static_cast<void>(::setsockopt(descriptor_, IPPROTO_TCP, TCP_QUICKACK, &off, sizeof off));
  }
}

// Event handlers and their deferred work cannot close this connection: the transport's methods only
// write to outgoing connections or post tasks.
Result<void> IncomingConnection::Deliver(std::string_view bytes) {
  const DeferralScope scope;
  has_read_ = true;
  DelayAcks();
  unreported_bytes_ += bytes.size();
  if (hello_.channel == PeerChannel::kData && unreported_bytes_ >= kLinkProgressBytes) {
    unreported_bytes_ = 0;
    core_.events.progressed(hello_.from);
  }
  std::uint64_t messages = 0;
  Result<void> fed = decoder_.Feed(bytes, [&](PeerMessageKind kind, std::string payload) {
    ++messages;
    core_.events.receive(hello_.from, kind, std::move(payload));
  });
  core_.stats.Update([&](PeerTransportStatistics& all) {
    all.bytes_received += bytes.size();
    all.by_peer[hello_.from].bytes_received += bytes.size();
    all.frames_received += messages;
  });
  return fed;
}

void IncomingConnection::Refuse(HandshakeError why, const std::string& text) {
  core_.stats.Update([&](PeerTransportStatistics& all) {
    ++all.Incoming(why);
    --all.incoming_handshakes;
  });
  acceptor_.Report(why, from_ + " refused: " + text);
  if (has_tls_mismatch()) {
    core_.events.tls_failed(from_ + " (" + text + ")");
  }
  End();
}

// A control connection ends with its data connection, which is counted and logged for both.
void IncomingConnection::Disconnect(LossCause cause, const std::string& text) {
  const bool is_data = hello_.channel == PeerChannel::kData;
  core_.stats.Update([&](PeerTransportStatistics& all) {
    --all.IncomingOpen(hello_.channel);
    if (is_data) {
      ++all.Of(cause);
      all.by_peer[hello_.from].receive_failures += cause == LossCause::kNotNeeded ? 0 : 1;
    }
  });
  if (is_data || (cause != LossCause::kClosed && cause != LossCause::kNotNeeded)) {
    core_.Log("peer " + std::to_string(hello_.from.value) + " from " + from_ +
              (is_data ? ": connection ended: " : ": control connection ended: ") + text);
  }
  End();
}

void IncomingConnection::End() {
  Shutdown();
  acceptor_.Remove(*this);
}

}  // namespace firn
