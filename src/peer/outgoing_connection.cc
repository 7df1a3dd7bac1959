// SPDX-License-Identifier: Apache-2.0
//
// The peer sends nothing after its answer, so reading only detects a closed connection. The kernel
// detects a dead peer (TCP_USER_TIMEOUT on the heartbeats), and OnHeartbeat detects a live one that
// has stopped reading.
#include "peer/outgoing_connection.h"

#include <asio/post.hpp>

#include <utility>

#include "peer/frame.h"
#include "peer/peer_link.h"

namespace firn {

namespace {

// Frames are dequeued in batches of this size, so that those of a higher class never wait long.
constexpr std::size_t kTakeBytes = std::size_t{256} << 10;
constexpr std::size_t kBuffersMax = 64;  // Asio's limit per write.

}  // namespace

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
  is_open_ = true;
  core_.stats.Update([this](PeerTransportStatistics& all) { ++all.OutgoingOpen(hello_.channel); });
  WatchForEnd();
  SetTimer(core_.config.heartbeat, [this] { OnHeartbeat(); });
  link_->OnOpened(hello_.channel);
  Pump();
}

void OutgoingConnection::WatchForEnd() {
  input_.resize(1);
  ReadSome([this](const asio::error_code& error, std::size_t) {
    if (error) {
      // Let a failed write report first: only one gets the cause.
      asio::post(core_.io, UnlessClosed([this, error] { OnIoError(error); }));
    } else {
      Disconnect(LossCause::kMalformed, "unexpected data after the handshake");
    }
  });
}

void OutgoingConnection::Pump() {
  if (!is_open_ || is_writing_) {
    return;
  }
  core_.queues.Take(peer_, link_->ClassesOf(hello_.channel), kTakeBytes, frames_);
  if (!frames_.empty()) {
    Write();
  }
}

void OutgoingConnection::Write() {
  is_writing_ = true;
  buffers_.clear();
  std::size_t skipped = sent_;
  for (const std::string& frame : frames_) {
    if (buffers_.size() == kBuffersMax) {
      break;
    }
    buffers_.push_back(asio::buffer(frame) + std::exchange(skipped, 0));
  }
  WriteSome(buffers_, [this](const asio::error_code& error, std::size_t bytes) {
    if (error) {
      OnIoError(error);
    } else {
      OnWritten(bytes);
    }
  });
}

void OutgoingConnection::OnWritten(std::size_t bytes) {
  has_written_ = true;
  std::uint64_t messages = 0;
  sent_ += bytes;
  while (!frames_.empty() && sent_ >= frames_.front().size()) {
    sent_ -= frames_.front().size();
    messages += IsHeartbeat(frames_.front()) ? 0 : 1;
    frames_.pop_front();
  }
  core_.stats.Update([&](PeerTransportStatistics& all) {
    all.bytes_sent += bytes;
    all.by_peer[peer_].bytes_sent += bytes;
    all.frames_sent += messages;
  });
  if (!frames_.empty()) {
    Write();
    return;
  }
  is_writing_ = false;
  Pump();
}

void OutgoingConnection::OnHeartbeat() {
  if (std::exchange(has_written_, false)) {
    stalled_ = {};
  } else if (is_writing_) {
    stalled_ += core_.config.heartbeat;
    if (stalled_ >= core_.config.stall_max) {
      OnStalled();
      return;
    }
  } else {
    frames_.push_back(EncodeHeartbeat());
    Write();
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
  if (error == asio::error::timed_out) {
    OnStalled();
  } else {
    Disconnect(LossCause::kClosed, Describe(error));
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
    core_.stats.Update(
        [this](PeerTransportStatistics& all) { --all.OutgoingOpen(hello_.channel); });
  }
  Shutdown();
  if (link_ != nullptr) {
    link_->OnEnded(hello_.channel, end);
  }
}

}  // namespace firn
