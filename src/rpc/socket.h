// SPDX-License-Identifier: Apache-2.0
//
// A connected socket that never blocks, with TLS or without, and who is behind it. It belongs to
// one thread, and knows no protocol.
#pragma once

#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/types.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "rpc/tls/certificates.h"

namespace firn::server {

// --- Connection table.
//
// Limits the connections of a port, in total and for each client. A client is an IPv4 address or an
// IPv6 network of 64 bits. When there is no room, connections that have not made a request in time
// are evicted. Thread-safe.

class ConnectionTable;

// A client's socket. It keeps its place in the table until it is destroyed.
class AcceptedSocket {
 public:
  explicit AcceptedSocket(posix::Descriptor descriptor);
  ~AcceptedSocket();
  AcceptedSocket(const AcceptedSocket&) = delete;
  AcceptedSocket& operator=(const AcceptedSocket&) = delete;

  int descriptor() const { return descriptor_.get(); }
  // The client's address without its port: "127.0.0.1", "::1".
  const std::string& address() const { return address_; }
  // Exempts the connection from eviction.
  void NoteRequest() { has_request_.store(true, std::memory_order_relaxed); }

 private:
  friend class ConnectionTable;

  const posix::Descriptor descriptor_;
  const std::string address_;
  std::atomic<bool> has_request_{false};
  std::shared_ptr<ConnectionTable> table_;
  std::chrono::nanoseconds admitted_at_{0};
};

// Takes over a connection. Dropping the socket closes it.
using SocketHandler = std::function<void(std::shared_ptr<AcceptedSocket>)>;

struct ConnectionLimits {
  std::size_t total = 1'000;
  std::size_t per_client = 0;  // 0 means nine tenths of the total.
  std::chrono::nanoseconds first_request_timeout = std::chrono::seconds(5);
};

class ConnectionTable : public std::enable_shared_from_this<ConnectionTable> {
 public:
  // `clock` outlives the last call of Admit.
  ConnectionTable(const Clock& clock, const ConnectionLimits& limits)
      : clock_(clock), limits_(limits) {}

  // Returns false if there is no room.
  bool Admit(AcceptedSocket& socket) FIRN_EXCLUDES(mutex_);

 private:
  friend class AcceptedSocket;

  bool HasRoomFor(const std::string& client) const FIRN_REQUIRES(mutex_);
  void EvictSilent() FIRN_REQUIRES(mutex_);
  void Remove(AcceptedSocket& socket) FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  const ConnectionLimits limits_;
  Mutex mutex_;
  std::unordered_set<AcceptedSocket*> sockets_ FIRN_GUARDED_BY(mutex_);
  std::unordered_map<std::string, std::size_t> count_by_client_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds next_eviction_ FIRN_GUARDED_BY(mutex_){0};
};

// --- Server tls.
//
// How a server speaks TLS: with the certificate that its files hold now, so that one can be renewed
// while connections go on.

using TlsContext = std::shared_ptr<SSL_CTX>;

// Checks that a server could start with the files. The error names the one that is unusable.
Result<void> CheckTlsFiles(const TlsFiles& tls);

class ServerTls {
 public:
  struct Setup {
    TlsFiles files{};  // Off: all contexts are null.
    ClientCertificates client_certificates = ClientCertificates::kIgnored;
    std::string protocol{};  // The only one that clients may choose by ALPN, such as "http/1.1".
  };
  // kInvalidArgument names a file that cannot be used.
  static Result<std::unique_ptr<ServerTls>> Load(Setup setup);

  // For the next connection. While the files cannot be used, as when only one of them was replaced
  // yet, it is made of what they held before. Reads them; of one thread.
  TlsContext Get();

 private:
  explicit ServerTls(Setup setup) : setup_(std::move(setup)) {}
  std::string ReadFiles() const;
  Result<TlsContext> MakeContext() const;

  const Setup setup_;
  std::string read_;  // What the files held when they were last looked at.
  TlsContext context_;
};

// --- Stream socket.

class StreamSocket {
 public:
  // Without a context it speaks plain text. The handshake goes on as it is read from and written
  // to.
  StreamSocket(std::shared_ptr<AcceptedSocket> socket, const TlsContext& tls);

  int descriptor() const { return socket_->descriptor(); }
  bool has_tls() const { return tls_ != nullptr; }
  bool is_handshaking() const { return tls_ && SSL_is_init_finished(tls_.get()) != 1; }
  void NoteRequest() { socket_->NoteRequest(); }

  // As recv(2) and send(2): -1 with EAGAIN means not now, and 0 read that no more comes.
  ssize_t Read(std::span<char> buffer);
  ssize_t Write(std::string_view bytes);
  // Whether there are bytes to read that epoll does not know of.
  bool HasBufferedInput() const { return tls_ && SSL_has_pending(tls_.get()) == 1; }
  // Whether Read goes on only once the socket can be written to, as TLS has it at times.
  bool needs_writing_to_read() const { return needs_writing_to_read_; }
  // Why the TLS handshake failed, or null. A client that only hangs up has not failed.
  const char* handshake_failure() const { return handshake_failure_; }
  // Tells the other side that no more comes. It may still be read from.
  void EndWriting();

  // Common name of the certificate that the other side has proved to have; empty: none. Known once
  // something was read.
  std::string CertificateName() const;
  // Of the other side, without its port: "127.0.0.1", "::1".
  const std::string& address() const { return socket_->address(); }

 private:
  ssize_t ResultOf(int result);

  std::shared_ptr<AcceptedSocket> socket_;
  std::unique_ptr<SSL, void (*)(SSL*)> tls_{nullptr, SSL_free};
  const char* handshake_failure_ = nullptr;
  bool needs_writing_to_read_ = false;
};

// --- Socket address.
//
// From "host:port" to sockets that are bound there. Blocks for the system's lookup of a host name.

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;

  int family() const { return storage.ss_family; }
  void SetPort(std::uint16_t port);

  friend bool operator==(const SocketAddress& a, const SocketAddress& b);
};

// Every address that the host has, once. kInvalidArgument when it is not "host:port", kIo when the
// host is not known.
Result<std::vector<SocketAddress>> Resolve(const std::string& address);

// A stream socket that does not block, bound with SO_REUSEADDR. `address` is for the error: kBusy
// when somebody has the port, kNotFound when this machine has no such address, else kIo.
Result<posix::Descriptor> BindTo(const SocketAddress& at, const std::string& address);
// 0 when it is not bound.
std::uint16_t PortOf(const posix::Descriptor& socket);
std::string WithPort(const std::string& address, std::uint16_t port);

// The remote address without its port: "127.0.0.1", "::1". Empty if the socket has none.
std::string AddressOfPeer(int descriptor);
// The client that an address counts as: itself for IPv4, and its /64 network for IPv6, which
// usually belongs to one customer.
std::string NetworkOf(const std::string& address);

// --- Port reservation.
//
// Keeps a port until its user takes it. A node that joins must tell its peer address before it is
// given the identity with which it listens there. The socket is bound and never listens, and what
// binds with SO_REUSEADDR may take the port beside it.

class PortReservation {
 public:
  // "host:port"; port 0 takes a free one. As BindTo, of the
  // first address of the host that this machine has.
  static Result<PortReservation> Take(const std::string& address);

  // With the port that was taken.
  const std::string& address() const { return address_; }

 private:
  PortReservation(posix::Descriptor socket, std::string address)
      : socket_(std::move(socket)), address_(std::move(address)) {}

  posix::Descriptor socket_;
  std::string address_;
};

}  // namespace firn::server
