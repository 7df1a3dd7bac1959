// SPDX-License-Identifier: Apache-2.0
//
// Keeps one peer dialled: when a connection ends or cannot be made, another is tried after a pause
// that doubles with each failure, with jitter, and begins anew once a connection has held for a
// while. A peer that is not at its address is looked for where it was last seen, in turn with that
// one. Whatever waited for a connection that failed is dropped, and Raft is told. Belongs to the
// thread of the transport.
#pragma once

#include <asio/steady_timer.hpp>
#include <chrono>
#include <map>
#include <memory>
#include <string>

#include "replica/peer/outgoing_connection.h"
#include "replica/peer/transport_core.h"

namespace firn {

class PeerLink : public std::enable_shared_from_this<PeerLink> {
 public:
  PeerLink(TransportCore& core, PeerToDial peer);

  // Goes on for what the peer is by now. False: another link has to be made.
  bool Adopt(const PeerToDial& peer);
  void Dial();
  // What waits in the peer's queue may go.
  void Pump();
  // The peer has shown that it lives, or where: what waits for the next attempt does so no longer.
  void Nudge();
  void Close();

 private:
  std::string NextAddress() const;
  void OnOpened();
  void OnEnded(const std::string& reason, bool is_refusal);
  void NoteEnd();
  void DialLater();
  void Report(const std::string& what, bool is_refusal = false);

  TransportCore& core_;
  PeerToDial peer_;
  std::string dialled_;                             // The address of the latest attempt.
  std::shared_ptr<OutgoingConnection> connection_;  // Null between attempts.
  asio::steady_timer timer_;  // Until the next attempt; or until an open connection has held.
  std::chrono::milliseconds pause_;
  std::map<std::string, std::string> reported_;  // By address, what the log was told last.
  bool is_open_ = false;
  bool is_closed_ = false;
};

}  // namespace firn
