// SPDX-License-Identifier: Apache-2.0
//
// The peer sends nothing after its answer, so reading only detects a closed connection. The kernel
// detects a dead peer (TCP_USER_TIMEOUT on the heartbeats), and OnHeartbeat detects a live one that
// has stopped reading.
#include "peer/outgoing_connection.h"

#include <asio/post.hpp>

#include <tuple>
#include <utility>

#include "peer/peer_link.h"

namespace firn {

OutgoingConnection::OutgoingConnection(TransportCore& core, const PeerToDial& peer,
                                       PeerChannel channel, PeerLink& link)
    : PeerStream(core, PeerSocket(core.io), peer.has_tls),
      peer_(peer.id),
      address_(peer.address),
      hello_{.cluster = core.config.identity.cluster,
             .from = core.config.identity.node,
             .directory = FormatId(core.config.identity.directory),
             .address = core.advertised,
             .to = peer.id,
             .to_directory = peer.directory,
             .to_member = peer.is_member,
             .channel = channel,
             .listens_in_plaintext = peer.has_tls && !core.listens_with_tls()},
      link_(&link) {}

void OutgoingConnection::Dial(const std::optional<PeerEndpoint>& endpoint) {
  core_.stats.Update([](PeerTransportStatistics& all) { ++all.dials; });
  SetTimer(core_.config.handshake_timeout, [this] {
    if (!is_open_) {
      Refuse(HandshakeError::kTimeout,
             "no answer in " + std::to_string(core_.config.handshake_timeout.count()) + " ms");
    }
  });
  const auto connected = [this] { SendHello(); };
  endpoint ? Connect(*endpoint, connected) : Connect(address_, connected);
}

std::optional<PeerEndpoint> OutgoingConnection::endpoint() const {
  asio::error_code error;
  const PeerEndpoint remote = socket_.remote_endpoint(error);
  return error ? std::nullopt : std::optional(remote);
}

void OutgoingConnection::SendHello() {
  if (!CertificateNames(peer_, address_)) {
    Refuse(HandshakeError::kCertificate,
           "its certificate does not name node " + std::to_string(peer_.value) + " at " + address_);
    return;
  }
  const auto sent = [this](std::size_t) {
    ReadPreamble([this](const Preamble& preamble) { OnPreamble(preamble); });
  };
  WriteHandshake(Encode(hello_), HandshakeStep("send hello", sent));
}

void OutgoingConnection::OnPreamble(const Preamble& preamble) {
  if (preamble.version != kPeerVersion) {
    Refuse(HandshakeError::kVersion, "it speaks version " + std::to_string(preamble.version) +
                                         ", this node " + std::to_string(kPeerVersion));
    return;
  }
  ReadHandshake(preamble.body_bytes, [this] { OnAnswer(); });
}

void OutgoingConnection::OnAnswer() {
  const Result<Answer> answer = DecodeAnswer(input_);
  if (!answer) {
    Refuse(HandshakeError::kNotAPeer, answer.error().context);
  } else if (const std::optional<Refused> refused = Check(*answer, hello_)) {
    Refuse(refused->why, refused->text);
  } else {
    Open();
  }
}

void OutgoingConnection::Open() {
  const auto paused = [this, &io = core_.io, weak = weak_from_this()](std::error_code error) {
    asio::post(io, [this, weak, error] {
      if (const auto alive = weak.lock(); alive && !is_closed_) {
        OnWriterPaused(error);
      }
    });
  };
  writer_ = std::make_shared<FrameWriter>(
      core_, FrameWriter::Connection{peer_, socket_.native_handle(), native_tls(), paused});
  is_open_ = true;
  WatchForEnd();
  SetTimer(core_.config.heartbeat, [this] { OnHeartbeat(); });
  link_->RouteFrames();
  core_.stats.Update([this](PeerTransportStatistics& all) { ++all.OutgoingOpen(hello_.channel); });
  link_->OnOpened(hello_.channel);
}

// Bypasses TLS, which belongs to the writer. Session tickets would have preceded the answer, so a
// record here is normally the alert with which the peer closes the connection.
void OutgoingConnection::WatchForEnd() {
  const auto ended = [this](const asio::error_code& error, std::size_t) {
    if (error) {
      OnIoError(error);
    } else if (native_tls() != nullptr) {
      Disconnect(LossCause::kClosed, "a TLS alert or unexpected data after the handshake");
    } else {
      Disconnect(LossCause::kMalformed, "unexpected data after the handshake");
    }
  };
  input_.resize(1);
  socket_.async_read_some(asio::buffer(input_), UnlessClosed(ended));
}

void OutgoingConnection::OnWriterPaused(const std::error_code& error) {
  if (error) {
    return OnIoError(error);
  }
  const auto resume = [this](const asio::error_code& wait_error) {
    is_waiting_for_room_ = false;
    wait_error ? OnIoError(wait_error) : writer_->Resume();
  };
  is_waiting_for_room_ = true;
  socket_.async_wait(PeerSocket::wait_write, UnlessClosed(resume));
}

void OutgoingConnection::OnHeartbeat() {
  if (writer_->TakeProgress()) {
    stalled_ = {};
  } else if (is_waiting_for_room_) {
    stalled_ += core_.config.heartbeat;
    if (stalled_ >= core_.config.stall_max) {
      OnStalled();
      return;
    }
  } else {
    writer_->SendHeartbeat();
  }
  SetTimer(core_.config.heartbeat, [this] { OnHeartbeat(); });
}

void OutgoingConnection::Refuse(HandshakeError why, const std::string& text) {
  core_.stats.Update([&](PeerTransportStatistics& all) { ++all.Outgoing(why); });
  End({.reason = text, .refusal = why, .was_connected = socket_.is_open()});
}

void OutgoingConnection::Disconnect(LossCause cause, const std::string& text) {
  if (hello_.channel == PeerChannel::kData) {
    core_.stats.Update([&](PeerTransportStatistics& all) { ++all.Of(cause); });
  }
  End({.reason = "connection lost: " + text, .is_reset = cause == LossCause::kClosed});
}

// The kernel applies the same timeout to unacknowledged data, and may fire first.
void OutgoingConnection::OnIoError(const asio::error_code& error) {
  // The kernel reports the cause only once, either to a write or to the read.
  const std::error_code write_error = writer_->Close();
  if (error == asio::error::timed_out || write_error == std::errc::timed_out) {
    OnStalled();
  } else {
    Disconnect(LossCause::kClosed, Describe(write_error ? write_error : error));
  }
}

void OutgoingConnection::OnStalled() {
  Disconnect(LossCause::kStalled,
             "the peer read nothing for " + std::to_string(core_.config.stall_max.count()) + " ms");
}

void OutgoingConnection::Close() {
  link_ = nullptr;
  if (is_closed_) {
    return;
  }
  if (is_open_) {
    Disconnect(LossCause::kNotNeeded, "not needed");
  } else {
    End({.reason = "not needed"});
  }
}

void OutgoingConnection::End(const ConnectionEnd& end) {
  if (std::exchange(is_open_, false)) {
    std::ignore = writer_->Close();  // `end` already has the cause.
    core_.stats.Update(
        [this](PeerTransportStatistics& all) { --all.OutgoingOpen(hello_.channel); });
  }
  Shutdown();
  if (link_ != nullptr) {
    link_->OnEnded(hello_.channel, end);
  }
}

}  // namespace firn
