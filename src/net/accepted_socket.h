// SPDX-License-Identifier: Apache-2.0
//
// A client's socket, as a listener hands it to a server. One thread uses it at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "env/posix_descriptor.h"
#include "net/connection_limiter.h"
#include "net/socket_address.h"
#include "net/trust.h"

namespace firn::net {

// Which of a listener's lists an address is in. kOnly means that there is no second list.
enum class AddressList : std::uint8_t { kOnly, kFirst, kSecond };

// What a listener knows about the address at which a client connected.
struct AddressOptions {
  bool tls = true;         // If the server has a certificate.
  bool plaintext = false;  // Even if the server has a certificate.
  AddressList list = AddressList::kOnly;
};

class AcceptedSocket {
 public:
  explicit AcceptedSocket(posix::Descriptor descriptor, AddressOptions options = {})
      : descriptor_(std::move(descriptor)),
        address_(AddressOfPeer(descriptor_.get())),
        options_(options) {}

  int descriptor() const { return descriptor_.get(); }
  // The client's address without its port: "127.0.0.1", "::1". Empty on a Unix socket.
  const std::string& address() const { return address_; }
  AddressOptions& options() { return options_; }
  // What the listener has found out about the client, before TLS.
  Trust trust() const { return trust_; }
  void set_trust(Trust trust) { trust_ = trust; }

  // The socket keeps its place in the listener's limiter until it is destroyed.
  void SetSlot(std::unique_ptr<ConnectionLimiter::Slot> slot) { slot_ = std::move(slot); }
  // Whether it got one of the port's last descriptors, which only monitoring may use.
  bool is_spare() const { return slot_ != nullptr && slot_->is_spare(); }
  // Exempts the connection from eviction by the listener. Only the first call takes a lock.
  void NoteRequest() {
    if (!std::exchange(has_request_, true) && slot_ != nullptr) {
      slot_->MarkBusy();
    }
  }

 private:
  const posix::Descriptor descriptor_;
  const std::string address_;
  AddressOptions options_;
  Trust trust_ = Trust::kNone;
  bool has_request_ = false;
  // Released before the socket closes, so that a client that sees it close finds room.
  std::unique_ptr<ConnectionLimiter::Slot> slot_;
};

// Takes over a connection. Dropping the socket closes it.
using SocketHandler = std::function<void(std::shared_ptr<AcceptedSocket>)>;

}  // namespace firn::net
