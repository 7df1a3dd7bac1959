// SPDX-License-Identifier: Apache-2.0
//
// A connection has held once it is older than the longest pause. Were success enough, two processes
// with one identity would turn each other out at full speed.
#include "replica/peer/peer_link.h"

#include <algorithm>
#include <utility>

namespace firn {

PeerLink::PeerLink(TransportCore& core, PeerToDial peer)
    : core_(core), peer_(std::move(peer)), timer_(core.io), pause_(core.config.redial_min) {}

bool PeerLink::Adopt(const PeerToDial& peer) {
  PeerToDial moved = peer_;
  moved.address = peer.address;
  const bool is_there = peer.address == peer_.address || (is_open_ && peer.address == dialled_);
  if (moved != peer || !is_there) {
    return false;
  }
  peer_ = peer;
  return true;
}

// Never twice at one address while there is another.
std::string PeerLink::NextAddress() const {
  const auto seen = core_.sightings.find(peer_.id);
  const bool has_choice = seen != core_.sightings.end() && seen->second != peer_.address;
  return has_choice && dialled_ == peer_.address ? seen->second : peer_.address;
}

void PeerLink::Dial() {
  if (is_closed_) {
    return;
  }
  dialled_ = NextAddress();
  PeerToDial at = peer_;
  at.address = dialled_;
  const auto call = [weak = weak_from_this()](auto method) {
    return [weak, method](const auto&... arguments) {
      if (const std::shared_ptr<PeerLink> link = weak.lock()) {
        (link.get()->*method)(arguments...);
      }
    };
  };
  connection_ = std::make_shared<OutgoingConnection>(
      core_, at,
      OutgoingConnection::Callbacks{.opened = call(&PeerLink::OnOpened),
                                    .ended = call(&PeerLink::OnEnded)});
  connection_->Dial();
}

void PeerLink::OnOpened() {
  is_open_ = true;
  core_.reach.Update(peer_.id, [this](PeerReach& reach) { reach.address = dialled_; });
  Report("connected");
  timer_.expires_after(core_.config.redial_max);
  timer_.async_wait([self = shared_from_this()](const asio::error_code& error) {
    if (!error) {
      self->pause_ = self->core_.config.redial_min;
    }
  });
}

void PeerLink::OnEnded(const std::string& reason, bool is_refusal) {
  connection_ = nullptr;
  NoteEnd();
  const std::size_t dropped = core_.queues.Clear(peer_.id);
  core_.tally.Update(
      [&](PeerTransportStatistics& all) { all.Of(DropCause::kUnreachable) += dropped; });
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
  const auto half = static_cast<std::uint64_t>(pause_.count()) / 2;
  const std::chrono::milliseconds pause(half + core_.random.Below(half + 1));
  pause_ = std::min(2 * pause_, core_.config.redial_max);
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

void PeerLink::Nudge() {
  if (connection_ == nullptr && timer_.cancel() > 0) {
    Dial();
  } else if (connection_ != nullptr && !is_open_ && NextAddress() != dialled_) {
    std::exchange(connection_, nullptr)->Close();  // Nobody may ever answer there.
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
