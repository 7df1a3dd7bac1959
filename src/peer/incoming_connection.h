// SPDX-License-Identifier: Apache-2.0
//
// An accepted peer connection. It performs the TLS handshake, answers the dialler's hello, then
// reads frames. Until the hello is accepted, it buffers one bounded message and enforces a
// deadline. A call counts as a handshake until it is answered. Runs on the transport's thread.
#pragma once

#include <functional>
#include <string>

#include "peer/frame.h"
#include "peer/handshake.h"
#include "peer/peer_statistics.h"
#include "peer/peer_stream.h"

namespace firn {

class PeerAcceptor;

class IncomingConnection final : public PeerStream {
 public:
  IncomingConnection(TransportCore& core, PeerSocket socket, bool has_tls, PeerAcceptor& acceptor);

  void Start();
  // Closes an open connection.
  void Disconnect(LossCause cause, const std::string& text);
  void Refuse(HandshakeError why, const std::string& text) override;

  const Hello& hello() const { return hello_; }  // Valid once open.

 private:
  void JudgeDialler(std::function<void()> next);
  void OnCall(const Preamble& preamble);
  void SendReply(const std::string& reply);
  void OnHello(std::uint32_t version);
  Answer AnswerTo(const Hello& hello);
  void SendAnswer(const Answer& answer);
  void Read();
  Result<void> Deliver(std::string_view bytes);
  void DelayAcks();
  void StartIdleTimer();
  void End();

  PeerAcceptor& acceptor_;
  const int descriptor_;
  std::string from_;         // The other side's address, for the log.
  bool is_trusted_ = false;  // By its certificate or its user.
  bool is_open_ = false;     // Admitted; the answer may still be in flight.
  bool is_reading_ = false;  // Reading frames.
  bool has_read_ = false;    // Data arrived since the timer was last set.
  Hello hello_;
  FrameDecoder decoder_;
  std::size_t reads_ = 0;
  std::size_t unreported_bytes_ = 0;  // See PeerEvents::progressed.
};

}  // namespace firn
