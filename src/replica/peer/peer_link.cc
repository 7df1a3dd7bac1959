// SPDX-License-Identifier: Apache-2.0
//
// A connection is stable once it outlasts the maximum backoff. If connecting alone reset the
// backoff, two processes with the same identity would evict each other in a tight loop.
#include "replica/peer/peer_link.h"

#include <algorithm>
#include <utility>

namespace firn {

PeerLink::PeerLink(TransportCore& core, PeerToDial peer)
    : core_(core), peer_(std::move(peer)), timer_(core.io), backoff_(core.config.redial_min) {}

bool PeerLink::Adopt(const PeerToDial& peer) {
  PeerToDial moved = peer_;
  moved.address = peer.address;
  const bool is_same_address =
      peer.address == peer_.address || (is_open_ && peer.address == dialled_);
  if (moved != peer || !is_same_address) {
    return false;
  }
  peer_ = peer;
  return true;
}

// Alternates if there are two addresses.
std::string PeerLink::NextAddress() const {
  const auto seen = core_.fallback_addresses.find(peer_.id);
  const bool has_choice = seen != core_.fallback_addresses.end() && seen->second != peer_.address;
  return has_choice && dialled_ == peer_.address ? seen->second : peer_.address;
}

void PeerLink::Dial() {
  if (is_closed_) {
    return;
  }
  dialled_ = NextAddress();
  PeerToDial at = peer_;
  at.address = dialled_;
  connection_ = std::make_shared<OutgoingConnection>(core_, at, *this);
  connection_->Dial();
}

void PeerLink::OnOpened() {
  is_open_ = true;
  core_.reach.Update(peer_.id, [this](PeerReach& reach) { reach.address = dialled_; });
  Report("connected");
  timer_.expires_after(core_.config.redial_max);
  timer_.async_wait([self = shared_from_this()](const asio::error_code& error) {
    if (!error) {
      self->backoff_ = self->core_.config.redial_min;
    }
  });
}

void PeerLink::OnEnded(const std::string& reason, bool is_refusal) {
  connection_ = nullptr;
  if (!is_open_) {
    backoff_ = std::min(backoff_, core_.config.connect_interval);
  }
  NoteEnd();
  const std::size_t dropped = core_.queues.Clear(peer_.id);
  core_.stats.Update([&](PeerTransportStatistics& all) {
    all.Of(DropCause::kUnreachable) += dropped;
    ++all.by_peer[peer_.id].send_failures;
  });
  Report(reason, is_refusal);
  DialLater();
  core_.events.unreachable(peer_.id);
}

void PeerLink::NoteEnd() {
  if (std::exchange(is_open_, false)) {
    core_.reach.Update(peer_.id, [](PeerReach& reach) { reach.address.clear(); });
  }
}

void PeerLink::DialLater() {
  const auto half = static_cast<std::uint64_t>(backoff_.count()) / 2;
  const std::chrono::milliseconds pause(half + core_.random.Below(half + 1));
  backoff_ = std::min(2 * backoff_, core_.config.redial_max);
  timer_.expires_after(pause);
  timer_.async_wait([self = shared_from_this()](const asio::error_code& error) {
    if (!error) {
      self->Dial();
    }
  });
}

void PeerLink::Pump() {
  if (connection_ != nullptr) {
    connection_->Pump();
  }
}

void PeerLink::RedialNow() {
  if (connection_ == nullptr && timer_.cancel() > 0) {
    Dial();
  } else if (connection_ != nullptr && !is_open_ && NextAddress() != dialled_) {
    std::exchange(connection_, nullptr)->Close();  // That address may never respond.
    Dial();
  }
}

void PeerLink::Close() {
  is_closed_ = true;
  timer_.cancel();
  NoteEnd();
  if (const auto connection = std::exchange(connection_, nullptr)) {
    connection->Close();
  }
}

void PeerLink::Report(const std::string& what, bool is_refusal) {
  if (std::string& reported = reported_[dialled_]; what != reported) {
    reported = what;
    core_.Log("peer " + std::to_string(peer_.id.value) + " at " + dialled_ + ": " + what,
              is_refusal);
  }
}

}  // namespace firn
