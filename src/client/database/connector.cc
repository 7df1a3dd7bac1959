// SPDX-License-Identifier: Apache-2.0
//
// The entry point of libfirn_client, which gives libfirn connections over real sockets.
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "client/database/cluster_connection.h"
#include "client/http2/http2_transport.h"
#include "env/posix_file_system.h"
#include "firn/c.h"

namespace firn::client {
namespace {

// An empty file must not select the system's authorities.
Result<std::string> ReadPemFile(const std::string& parameter, const std::string& path) {
  if (path.empty()) {
    return std::string();
  }
  Result<std::string> pem = ReadWholeFile(*PosixFileSystem(), path);
  if (!pem || pem->empty()) {
    return Error{ErrorCode::kInvalidArgument, "cannot read the URL's " + parameter + ": " +
                                                  (pem ? path + " is empty" : pem.error().context) +
                                                  "; name a PEM file"};
  }
  return pem;
}

Result<std::shared_ptr<remote::Connection>> ConnectToUrl(std::string_view url,
                                                         const remote::ConnectOptions& options) {
  LinkSetup setup{.is_interrupted = options.is_interrupted,
                  .call_age = options.call_age,
                  .make_dependencies = [](const ClientOptions& client) {
                    return MakeHttp2Dependencies(client);
                  }};
  FIRN_TRY_ASSIGN(setup.url, ParseClusterUrl(url));
  setup.tls.is_on = setup.url.has_tls;
  FIRN_TRY_ASSIGN(setup.tls.authorities, ReadPemFile("ca", setup.url.ca_file));
  FIRN_TRY_ASSIGN(setup.tls.certificate, ReadPemFile("cert", setup.url.certificate_file));
  FIRN_TRY_ASSIGN(setup.tls.key, ReadPemFile("key", setup.url.key_file));
  return OpenConnection(std::move(setup), options.keep_changes_for);
}

// The priority puts this before a program's own globals, which may open a database.
[[gnu::constructor(200)]] void EnableAtLoad() { firn_client_enable(); }

}  // namespace

}  // namespace firn::client

void firn_client_enable() {
  firn::remote::RegisterConnector(firn::remote::kConnectionVersion, firn::client::ConnectToUrl);
}
