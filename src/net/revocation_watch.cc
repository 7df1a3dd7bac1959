// SPDX-License-Identifier: Apache-2.0
#include "net/revocation_watch.h"

#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <list>
#include <map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutex.h"
#include "net/log.h"
#include "net/socket_address.h"
#include "net/tls/revocation_list.h"

namespace firn::net {
namespace {

constexpr Lane kRevocationLane{.name = "firn-revocation"};
constexpr std::chrono::seconds kRevocationInterval{1};

}  // namespace

struct RevocationWatch::Connection {
  int socket = -1;
  std::vector<openssl::Certificate> chain{};
  std::shared_ptr<const RevocationList> checked_against{};
};

struct RevocationWatch::Registry {
  Mutex mutex;
  std::list<Connection> connections FIRN_GUARDED_BY(mutex);
};

RevocationWatch::RevocationWatch(std::string path, Scheduler& scheduler)
    : path_(std::move(path)),
      registry_(std::make_shared<Registry>()),
      check_(scheduler, kRevocationLane, [this] { EndRevokedConnections(); }) {
  check_.Start(kRevocationInterval);
}

Result<std::unique_ptr<RevocationWatch>> RevocationWatch::Start(const std::string& path,
                                                                Scheduler& scheduler) {
  if (path.empty()) {
    return std::unique_ptr<RevocationWatch>();
  }
  FIRN_TRY(scheduler.Start(std::array{kRevocationLane}));
  return std::unique_ptr<RevocationWatch>(new RevocationWatch(path, scheduler));
}

RevocationWatch::Registration RevocationWatch::Register(const SSL& tls, int socket) {
  Connection connection{.socket = socket};
  const STACK_OF(X509)* const chain = SSL_get0_verified_chain(&tls);
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    X509_up_ref(connection.chain.emplace_back(sk_X509_value(chain, i)).get());
  }
  const MutexLock lock(registry_->mutex);
  registry_->connections.push_front(std::move(connection));
  const auto entry = registry_->connections.begin();
  const auto remove = [registry = registry_, entry](const void*) {
    const MutexLock removing(registry->mutex);
    registry->connections.erase(entry);
  };
  return {&*entry, remove};
}

void RevocationWatch::EndRevokedConnections() {
  const std::shared_ptr<const RevocationList> list = RevocationList::Read(path_);
  if (list == nullptr) {
    return;
  }
  const auto is_revoked = [&list](const openssl::Certificate& each) {
    return list->Revokes(*each);
  };
  std::map<std::string, int> ended;  // By remote address.
  {
    const MutexLock lock(registry_->mutex);  // Keeps the descriptors from being closed and reused.
    for (Connection& connection : registry_->connections) {
      if (std::exchange(connection.checked_against, list) != list &&
          std::ranges::any_of(connection.chain, is_revoked)) {
        ++ended[AddressOfPeer(connection.socket)];
        ::shutdown(connection.socket, SHUT_RDWR);
      }
    }
  }
  for (const auto& [address, count] : ended) {
    Log(LogLevel::kWarning, "closed the connections of a revoked certificate",
        {{"remote", address}, {"connections", std::to_string(count)}, {"list", path_}});
  }
}

}  // namespace firn::net
