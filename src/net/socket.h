// SPDX-License-Identifier: Apache-2.0
//
// Protocol-independent server sockets: connection limits, TLS, non-blocking streams, address
// resolution and port reservation.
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
#include "net/descriptor_budget.h"
#include "net/tls/certificates.h"

namespace firn::server {

// --- Connection table.
//
// Limits the connections of a port: in total, for each client, and to its share of the descriptors.
// A client is an IPv4 address or an IPv6 network of 64 bits. When there is no room, connections
// that have not made a request in time are evicted. Thread-safe.

class ConnectionTable;

// What a client may speak on one of a listener's addresses. A ConnectionMux enforces it.
struct AllowedProtocols {
  bool tls = true;         // If the server has a certificate.
  bool plaintext = false;  // Even if the server has a certificate.
  bool grpc = true;
  bool http = true;
};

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
  AllowedProtocols& protocols() { return protocols_; }
  // Whether it got one of the port's last descriptors, which only monitoring may use.
  bool is_spare() const { return is_spare_; }
  // Exempts the connection from eviction.
  void NoteRequest() { has_request_.store(true, std::memory_order_relaxed); }

 private:
  friend class ConnectionTable;

  const posix::Descriptor descriptor_;
  const std::string address_;
  AllowedProtocols protocols_;
  std::atomic<bool> has_request_{false};
  std::shared_ptr<ConnectionTable> table_;
  std::shared_ptr<DescriptorPool> pool_;  // Null if there is no limit.
  bool is_spare_ = false;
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
  ConnectionTable(const Clock& clock, const ConnectionLimits& limits,
                  PortDescriptors descriptors = {})
      : clock_(clock), limits_(limits), descriptors_(std::move(descriptors)) {}

  // Returns false if there is no room.
  bool Admit(AcceptedSocket& socket) FIRN_EXCLUDES(mutex_);

 private:
  friend class AcceptedSocket;

  bool HasRoomFor(const std::string& client) const FIRN_REQUIRES(mutex_);
  bool AcquireDescriptor(AcceptedSocket& socket) FIRN_REQUIRES(mutex_);
  void EvictSilent() FIRN_REQUIRES(mutex_);
  void Remove(AcceptedSocket& socket) FIRN_REQUIRES(mutex_);

  const Clock& clock_;
  const ConnectionLimits limits_;
  const PortDescriptors descriptors_;
  Mutex mutex_;
  std::unordered_set<AcceptedSocket*> sockets_ FIRN_GUARDED_BY(mutex_);
  std::unordered_map<std::string, std::size_t> count_by_client_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds next_eviction_ FIRN_GUARDED_BY(mutex_){0};
};

// --- Server TLS.
//
// Reloads the certificate when its files change, so renewing it does not drop connections.

using TlsContext = std::shared_ptr<SSL_CTX>;

// Checks that a server could start with the files. The error names the one that is unusable.
Result<void> CheckTlsFiles(const TlsFiles& tls);

class ServerTls {
 public:
  struct Setup {
    TlsFiles files{};  // If TLS is off, Get returns null.
    ClientCertificates client_certificates = ClientCertificates::kIgnored;
    std::string protocol{};  // The only ALPN protocol accepted, such as "http/1.1".
  };
  // Fails with kInvalidArgument, naming the unusable file.
  static Result<std::unique_ptr<ServerTls>> Load(Setup setup);

  // Rereads the files and returns the context for the next connection. Keeps the previous context
  // while they are unusable, for example halfway through a renewal. Not thread-safe.
  TlsContext Get();

 private:
  explicit ServerTls(Setup setup) : setup_(std::move(setup)) {}
  std::string ReadFiles() const;
  Result<TlsContext> MakeContext() const;

  const Setup setup_;
  std::string read_;  // The files' contents at the last check.
  TlsContext context_;
};

// --- Stream socket.
//
// A connected, non-blocking socket with optional TLS. Not thread-safe.

class StreamSocket {
 public:
  // A null context means plaintext. Read and Write drive the handshake.
  StreamSocket(std::shared_ptr<AcceptedSocket> socket, const TlsContext& tls);

  int descriptor() const { return socket_->descriptor(); }
  bool has_tls() const { return tls_ != nullptr; }
  bool is_handshaking() const { return tls_ && SSL_is_init_finished(tls_.get()) != 1; }
  void NoteRequest() { socket_->NoteRequest(); }

  // Like recv(2) and send(2): -1 with EAGAIN means retry later, and Read returns 0 at EOF.
  ssize_t Read(std::span<char> buffer);
  ssize_t Write(std::string_view bytes);
  // Whether OpenSSL has buffered input, which epoll cannot see.
  bool HasBufferedInput() const { return tls_ && SSL_has_pending(tls_.get()) == 1; }
  // Whether TLS needs the socket to become writable before Read can continue.
  bool needs_writing_to_read() const { return needs_writing_to_read_; }
  // Why the TLS handshake failed, or null. A client that only hangs up has not failed.
  const char* handshake_failure() const { return handshake_failure_; }
  // Half-closes the socket. Reading remains possible.
  void EndWriting();

  // The common name in the client's verified certificate, or empty. Valid once Read returns data.
  std::string CertificateName() const;
  // The client's address without its port: "127.0.0.1", "::1".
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
// Resolves and binds "host:port". Name resolution blocks.

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;

  int family() const { return storage.ss_family; }
  void SetPort(std::uint16_t port);

  friend bool operator==(const SocketAddress& a, const SocketAddress& b);
};

// Returns the host's distinct addresses. Fails with kInvalidArgument if `address` is not
// "host:port", or kIo if the host is unknown.
Result<std::vector<SocketAddress>> Resolve(const std::string& address);

// Binds a non-blocking stream socket with SO_REUSEADDR. `address` appears in errors: kBusy if the
// port is in use, kNotFound if this machine lacks the address, otherwise kIo.
Result<posix::Descriptor> BindTo(const SocketAddress& at, const std::string& address);
// Returns 0 if the socket is unbound.
std::uint16_t PortOf(const posix::Descriptor& socket);
// Strips a leading "http://" or "https://".
std::string StripHttpScheme(const std::string& address);
std::string WithPort(const std::string& address, std::uint16_t port);

// The remote address without its port: "127.0.0.1", "::1". Empty if the socket has none.
std::string AddressOfPeer(int descriptor);
// The client that an address counts as: itself for IPv4, and its /64 network for IPv6, which
// usually belongs to one customer.
std::string NetworkOf(const std::string& address);

// --- Port reservation.
//
// Holds a port for later use: a joining node must announce its peer address before it has the
// identity it needs to listen. The socket is bound but never listens, so the real listener can bind
// the same port with SO_REUSEADDR.

class PortReservation {
 public:
  // Binds the first local address of "host:port"; port 0 picks a free port. Fails like BindTo.
  static Result<PortReservation> Take(const std::string& address);

  // Includes the actual port.
  const std::string& address() const { return address_; }

 private:
  PortReservation(posix::Descriptor socket, std::string address)
      : socket_(std::move(socket)), address_(std::move(address)) {}

  posix::Descriptor socket_;
  std::string address_;
};

}  // namespace firn::server
