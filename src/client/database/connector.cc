// SPDX-License-Identifier: Apache-2.0
//
// The entry point of libfirn_client, which gives libfirn connections over real sockets.
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "client/database/cluster_connection.h"
#include "client/http2/http2_transport.h"
#include "env/posix_file_system.h"
#include "env/text_file.h"
#include "firn/c.h"

namespace firn::client {
namespace {

// An empty file must not select the system's authorities.
Result<std::string> ReadPemFile(const std::string& parameter, const std::string& path) {
  if (path.empty()) {
    return std::string();
  }
  Result<std::string> pem = ReadTextFile(path);
  if (!pem || pem->empty()) {
    return Error{ErrorCode::kInvalidArgument, "cannot read the URL's " + parameter + ": " +
                                                  (pem ? path + " is empty" : pem.error().context) +
                                                  "; name a PEM file"};
  }
  return pem;
}

Result<TlsOptions> ReadTlsFiles(const ClusterUrl& url) {
  TlsOptions tls{.is_on = url.has_tls};
  FIRN_TRY_ASSIGN(tls.authorities, ReadPemFile("ca", url.ca_file));
  FIRN_TRY_ASSIGN(tls.certificate, ReadPemFile("cert", url.certificate_file));
  FIRN_TRY_ASSIGN(tls.key, ReadPemFile("key", url.key_file));
  return tls;
}

// The program may change its directory. Symbolic links stay, because a renewal may redirect them.
ClusterUrl WithAbsolutePaths(ClusterUrl url) {
  for (std::string* path : {&url.ca_file, &url.certificate_file, &url.key_file}) {
    if (!path->empty() && !path->starts_with('/')) {
      *path = JoinPath(PosixFileSystem()->CanonicalPath("."), *path);
    }
  }
  return url;
}

Result<std::shared_ptr<remote::Connection>> ConnectToUrl(std::string_view url,
                                                         const remote::ConnectOptions& options) {
  LinkSetup setup{.is_interrupted = options.is_interrupted,
                  .call_age = options.call_age,
                  .make_dependencies = [](const ClientOptions& client) {
                    return MakeHttp2Dependencies(client);
                  }};
  FIRN_TRY_ASSIGN(setup.url, ParseClusterUrl(url));
  FIRN_TRY_ASSIGN(setup.tls, ReadTlsFiles(setup.url));
  setup.reload_tls = std::bind_front(ReadTlsFiles, WithAbsolutePaths(setup.url));
  return OpenConnection(std::move(setup), options.keep_changes_for);
}

// The priority puts this before a program's own globals, which may open a database.
[[gnu::constructor(200)]] void EnableAtLoad() { firn_client_enable(); }

}  // namespace

}  // namespace firn::client

void firn_client_enable() {
  firn::remote::RegisterConnector(firn::remote::kConnectionVersion, firn::client::ConnectToUrl);
}
