// SPDX-License-Identifier: Apache-2.0
//
// Keeps one peer connected. Redials with exponential backoff and jitter, which resets once a
// connection is stable. Attempts alternate between the peer's registered and last seen addresses.
// When a connection fails, its queued frames are dropped and Raft is notified. Runs on the
// transport's thread.
#pragma once

#include <asio/steady_timer.hpp>

#include <chrono>
#include <map>
#include <memory>
#include <string>

#include "replica/peer/outgoing_connection.h"

namespace firn {

class PeerLink : public std::enable_shared_from_this<PeerLink> {
 public:
  PeerLink(TransportCore& core, PeerToDial peer);

  // Updates the peer's details. Returns false if they need a new link.
  bool Adopt(const PeerToDial& peer);
  void Dial();
  // Sends the peer's queued frames.
  void Pump();
  // Skips the backoff, because the peer is known to be up or has a new address.
  void RedialNow();
  void Close();

  // For its connection.
  void OnOpened();
  void OnEnded(const std::string& reason, bool is_refusal);

 private:
  std::string NextAddress() const;
  void NoteEnd();
  void DialLater();
  void Report(const std::string& what, bool is_refusal = false);

  TransportCore& core_;
  PeerToDial peer_;
  std::string dialled_;                             // The address of the latest attempt.
  std::shared_ptr<OutgoingConnection> connection_;  // Null between attempts.
  asio::steady_timer timer_;  // Until the next attempt, or until the connection counts as stable.
  std::chrono::milliseconds backoff_;
  std::map<std::string, std::string> reported_;  // The last message logged per address.
  bool is_open_ = false;
  bool is_closed_ = false;
};

}  // namespace firn
