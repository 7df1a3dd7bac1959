// SPDX-License-Identifier: Apache-2.0
#include "net/local_callers.h"

#include <grp.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pwd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdint>
#include <cstring>
#include <string>
#include <vector>

#include "net/socket_address.h"

namespace firn::net {
namespace {

struct DiagRequest {
  nlmsghdr header;
  inet_diag_req_v2 query;
};

// The kernel discards the attributes that do not fit.
struct DiagReply {
  nlmsghdr header;
  union {
    int error;  // Of NLMSG_ERROR and NLMSG_DONE.
    inet_diag_msg socket;
  };
};

// The kernel has queued its reply when `send` returns.
std::optional<DiagReply> AskKernel(int netlink, std::uint16_t flags, inet_diag_req_v2 query) {
  query.sdiag_protocol = IPPROTO_TCP;
  const DiagRequest request{.header = {.nlmsg_len = sizeof(DiagRequest),
                                       .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                                       .nlmsg_flags = flags,
                                       .nlmsg_seq = 0,
                                       .nlmsg_pid = 0},
                            .query = query};
  DiagReply reply{};
  const bool is_answered = ::send(netlink, &request, sizeof request, 0) > 0 &&
                           ::recv(netlink, &reply, sizeof reply, MSG_DONTWAIT) > 0;
  return is_answered ? std::optional(reply) : std::nullopt;
}

// A list of the sockets in no state is empty, and fails only if the kernel cannot list any.
bool ListsTcpSockets(int netlink) {
  inet_diag_req_v2 query{};
  query.sdiag_family = AF_INET;
  const std::optional<DiagReply> reply = AskKernel(netlink, NLM_F_REQUEST | NLM_F_DUMP, query);
  return reply && reply->error == 0;
}

// `get` is getsockname or getpeername.
template <typename Get>
std::optional<SocketAddress> EndOf(int connection, Get get) {
  SocketAddress end{.length = sizeof(sockaddr_storage)};
  return get(connection, reinterpret_cast<sockaddr*>(&end.storage), &end.length) == 0
             ? std::optional(end)
             : std::nullopt;
}

// Describes the socket at the other end, whose source is our remote address. The kernel resolves
// IPv4 addresses that are mapped to IPv6.
inet_diag_req_v2 QueryFor(const SocketAddress& remote, const SocketAddress& own) {
  inet_diag_req_v2 query{};
  query.sdiag_family = static_cast<std::uint8_t>(remote.family());
  query.id.idiag_sport = htons(remote.port());
  query.id.idiag_dport = htons(own.port());
  std::ranges::fill(query.id.idiag_cookie, INET_DIAG_NOCOOKIE);
  if (remote.family() == AF_INET) {
    query.id.idiag_src[0] = reinterpret_cast<const sockaddr_in*>(remote.get())->sin_addr.s_addr;
    query.id.idiag_dst[0] = reinterpret_cast<const sockaddr_in*>(own.get())->sin_addr.s_addr;
  } else {
    const auto* source = reinterpret_cast<const sockaddr_in6*>(remote.get());
    const auto* destination = reinterpret_cast<const sockaddr_in6*>(own.get());
    std::memcpy(query.id.idiag_src, &source->sin6_addr, sizeof(in6_addr));
    std::memcpy(query.id.idiag_dst, &destination->sin6_addr, sizeof(in6_addr));
    query.id.idiag_if = source->sin6_scope_id;
  }
  return query;
}

// A socket that its process has closed has no inode, and may report the user 0. If no connection
// matches, the kernel describes a listener on the source port, which may belong to anybody.
bool IsHeldConnection(const DiagReply& reply) {
  const int state = reply.header.nlmsg_type == SOCK_DIAG_BY_FAMILY ? reply.socket.idiag_state : 0;
  return (state == TCP_ESTABLISHED || state == TCP_FIN_WAIT1 || state == TCP_FIN_WAIT2) &&
         reply.socket.idiag_inode != 0;
}

bool IsInOwnGroup(uid_t user) {
  constexpr std::size_t kEntryBytesMax = std::size_t{64} << 10;
  std::vector<char> strings(kEntryBytesMax);
  passwd entry{};
  passwd* found = nullptr;
  if (::getpwuid_r(user, &entry, strings.data(), strings.size(), &found) != 0 || found == nullptr) {
    return false;
  }
  int count = NGROUPS_MAX;
  std::vector<gid_t> groups(NGROUPS_MAX);
  if (::getgrouplist(entry.pw_name, entry.pw_gid, groups.data(), &count) < 0) {
    return false;
  }
  groups.resize(static_cast<std::size_t>(count));
  return std::ranges::find(groups, ::getegid()) != groups.end();
}

}  // namespace

Result<std::shared_ptr<const LocalCallers>> LocalCallers::Open() {
  posix::Descriptor netlink(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!netlink.valid() &&
      (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM)) {
    return posix::SystemError("open", "a netlink socket", errno);
  }
  const bool is_usable = netlink.valid() && ListsTcpSockets(netlink.get());
  return std::make_shared<const LocalCallers>(is_usable ? std::move(netlink) : posix::Descriptor());
}

Caller LocalCallers::Identify(int connection) const {
  const std::optional<SocketAddress> own = EndOf(connection, ::getsockname);
  const std::optional<SocketAddress> remote = EndOf(connection, ::getpeername);
  if (!own || !remote || own->family() == AF_UNIX) {
    return {.is_unix_socket = own && own->family() == AF_UNIX};
  }
  const std::string address = AddressOfPeer(connection);
  Caller caller{.is_loopback = address.starts_with("127.") || address == "::1"};
  const MutexLock lock(mutex_);
  const std::optional<DiagReply> reply =
      are_named() ? AskKernel(netlink_.get(), NLM_F_REQUEST, QueryFor(*remote, *own))
                  : std::nullopt;
  // After a reset, somebody else's connection may have the same addresses.
  if (reply && IsHeldConnection(*reply) && EndOf(connection, ::getpeername)) {
    caller.user = reply->socket.idiag_uid;
  }
  return caller;
}

bool LocalCallers::NeedsNameService(const Caller& caller) {
  return caller.user && *caller.user != 0 && *caller.user != ::geteuid();
}

Trust LocalCallers::TrustIn(const Caller& caller) const {
  if (caller.is_unix_socket) {
    return Trust::kGranted;
  }
  const bool is_owner = caller.user ? !NeedsNameService(caller) || IsInOwnGroup(*caller.user)
                                    : !are_named() && caller.is_loopback;
  if (!is_owner) {
    return Trust::kNone;
  }
  return caller.is_loopback ? Trust::kProven : Trust::kOwnMachine;
}

}  // namespace firn::net
