// SPDX-License-Identifier: Apache-2.0
//
// Only a connection that lasts a while resets the backoff. If connecting alone did, a peer that
// accepts and closes, or two processes with the same identity, would cause a tight loop.
#include "peer/peer_link.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"

namespace firn {

PeerLink::PeerLink(TransportCore& core, PeerToDial peer)
    : core_(core), peer_(std::move(peer)), data_(core.io), control_(core.io) {}

bool PeerLink::Adopt(const PeerToDial& peer) {
  PeerToDial moved = peer_;
  moved.address = peer.address;
  moved.other_addresses = peer.other_addresses;
  const bool is_same_address =
      peer.address == peer_.address || (data_.is_open && peer.address == dialled_);
  if (moved != peer || !is_same_address) {
    return false;
  }
  peer_ = peer;
  return true;
}

// Tries the member's addresses and its fallback address in turn.
std::string PeerLink::NextAddress() const {
  std::vector<std::string> addresses = peer_.other_addresses;
  addresses.insert(addresses.begin(), peer_.address);
  if (const auto seen = core_.fallback_addresses.find(peer_.id);
      seen != core_.fallback_addresses.end() && std::ranges::count(addresses, seen->second) == 0) {
    addresses.push_back(seen->second);
  }
  const auto last = std::ranges::find(addresses, dialled_);
  return addresses.end() - last > 1 ? *(last + 1) : peer_.address;
}

// A node that requires TLS waives it only at the peer's authenticated request, never after a
// failure, which an attacker could cause. One that listens in plaintext tries both ways.
bool PeerLink::NeedsTls() const {
  return core_.listens_with_tls() ? !core_.plaintext_peers.contains(peer_.id)
                                  : core_.config.tls.is_on() && tls_addresses_.contains(dialled_);
}

void PeerLink::Dial() {
  is_unreachable_ = false;
  dialled_ = NextAddress();
  has_tls_ = NeedsTls();
  endpoint_.reset();
  Connect(PeerChannel::kData);
}

// A timer that has fired cannot be cancelled, so the attempt may no longer be wanted.
void PeerLink::Connect(PeerChannel channel) {
  ChannelState& state = StateOf(channel);
  if (is_closed_ || state.connection != nullptr ||
      (channel == PeerChannel::kControl && !data_.is_open)) {
    return;
  }
  PeerToDial at = peer_;
  at.address = dialled_;
  at.has_tls = has_tls_;
  const auto connection = std::make_shared<OutgoingConnection>(core_, at, channel, *this);
  state.connection = connection;
  connection->Dial(endpoint_);
}

void PeerLink::ConnectLater(PeerChannel channel) {
  ChannelState& state = StateOf(channel);
  state.timer.expires_after(EqualJitter(state.backoff, core_.random));
  state.backoff =
      ExponentialBackoff{core_.config.redial_min, core_.config.redial_max}.Next(state.backoff);
  state.timer.async_wait([self = shared_from_this(), channel](const asio::error_code& error) {
    if (!error) {
      const bool starts_over = channel == PeerChannel::kData && self->is_unreachable_;
      starts_over ? self->Dial() : self->Connect(channel);
    }
  });
}

PeerQueues::Writers PeerLink::OpenWriters() const {
  return {.data = data_.connection ? data_.connection->writer() : nullptr,
          .control = control_.connection ? control_.connection->writer() : nullptr};
}

// A Flush must follow, because a sender may still hold the writer that carried its class before.
void PeerLink::RouteFrames() {
  PeerQueues::Writers writers = OpenWriters();
  if (writers.control) {
    writers.control->SetClasses({.last = SendClass::kControl});
  }
  if (writers.data) {
    writers.data->SetClasses(
        {.first = writers.control ? SendClass::kEntries : SendClass::kControl});
  }
  core_.queues.SetWriters(peer_.id, std::move(writers));
}

void PeerLink::OnOpened(PeerChannel channel) {
  ChannelState& state = StateOf(channel);
  state.is_open = true;
  state.timer.expires_after(core_.config.connect_interval);
  state.timer.async_wait([self = shared_from_this(), channel](const asio::error_code& error) {
    if (!error) {
      self->StateOf(channel).backoff = {};
    }
  });
  if (channel == PeerChannel::kData) {
    endpoint_ = state.connection->endpoint();
    core_.reach.Update(peer_.id, [this](PeerReach& reach) {
      reach.address = dialled_;
      reach.has_tls = has_tls_;
    });
    Report(channel, core_.listens_with_tls() && !has_tls_ ? "connected without TLS, as it asked"
                                                          : "connected");
    Connect(PeerChannel::kControl);
  }
  Flush();
}

void PeerLink::OnEnded(PeerChannel channel, const ConnectionEnd& end) {
  StateOf(channel).connection = nullptr;
  channel == PeerChannel::kData ? OnDataEnded(end) : OnControlEnded(end);
}

void PeerLink::OnDataEnded(const ConnectionEnd& end) {
  if (end.refusal) {
    data_.backoff =
        std::min(std::max(data_.backoff, core_.config.redial_min), core_.config.connect_interval);
    if (end.was_connected && !has_tls_) {
      tls_addresses_.insert(dialled_);
    } else {
      tls_addresses_.erase(dialled_);
    }
  }
  is_unreachable_ = !end.is_reset;
  CloseConnections();
  const std::size_t dropped = core_.queues.Clear(peer_.id);
  core_.stats.Update([&](PeerTransportStatistics& all) {
    all.Of(DropCause::kUnreachable) += dropped;
    ++all.by_peer[peer_.id].send_failures;
  });
  Report(PeerChannel::kData, end.reason, end.refusal && NeedsOperator(*end.refusal));
  ConnectLater(PeerChannel::kData);
  is_unreachable_ ? core_.events.unreachable(peer_.id) : core_.events.lost(peer_.id);
}

// Nothing is reported as lost: the next heartbeat, or a timeout, makes up for any control message.
void PeerLink::OnControlEnded(const ConnectionEnd& end) {
  control_.is_open = false;
  RouteFrames();
  Flush();
  if (!end.is_reset && end.refusal != HandshakeError::kUnreachable) {
    Report(PeerChannel::kControl, end.reason, end.refusal && NeedsOperator(*end.refusal));
  }
  ConnectLater(PeerChannel::kControl);
}

void PeerLink::Flush() {
  const PeerQueues::Writers writers = OpenWriters();
  for (FrameWriter* writer : {writers.control.get(), writers.data.get()}) {
    if (writer != nullptr) {
      writer->Flush();
    }
  }
}

void PeerLink::RedialNow() {
  if (is_unreachable_ && data_.timer.cancel() > 0) {
    Dial();
  } else if (data_.connection != nullptr && !data_.is_open && NextAddress() != dialled_) {
    CloseConnections();  // That address may never respond.
    Dial();
  }
}

void PeerLink::Close() {
  is_closed_ = true;
  Flush();  // A sender's DeferralScope may not have ended yet.
  CloseConnections();
}

void PeerLink::CloseConnections() {
  core_.queues.SetWriters(peer_.id, {});
  if (data_.is_open) {
    core_.reach.Update(peer_.id, [](PeerReach& reach) { reach.address.clear(); });
  }
  for (ChannelState* state : {&control_, &data_}) {
    state->is_open = false;
    state->timer.cancel();
    if (const auto connection = std::exchange(state->connection, nullptr)) {
      connection->Close();
    }
  }
}

void PeerLink::Report(PeerChannel channel, const std::string& what, bool is_refusal) {
  if (std::string& reported = reported_[{dialled_, channel, has_tls_}]; what != reported) {
    reported = what;
    core_.Log("peer " + std::to_string(peer_.id.value) + " at " + dialled_ + ": " +
                  (channel == PeerChannel::kControl ? "no control connection: " : "") + what,
              is_refusal);
  }
}

}  // namespace firn
