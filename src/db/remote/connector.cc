// SPDX-License-Identifier: Apache-2.0
#include "db/remote/connector.h"

#include <atomic>

namespace firn::remote {
namespace {

constinit std::atomic<Connector> registered_connector{nullptr};
constinit std::atomic<bool> has_other_release{false};

}  // namespace

void RegisterConnector(int version, Connector connector) {
  if (version == kConnectionVersion) {
    registered_connector = connector;
  } else {
    has_other_release = true;
  }
}

Result<std::shared_ptr<Connection>> Connect(std::string_view url, const ConnectOptions& options) {
  if (const Connector connector = registered_connector) {
    return connector(url, options);
  }
  return Error{ErrorCode::kUnsupported,
               has_other_release ? "cannot open a cluster's URL: libfirn and libfirn_client are "
                                   "from different releases; install the same one"
                                 : "cannot open a cluster's URL without libfirn_client: link it "
                                   "(CMake: firn::client, pkg-config: firn-client, Rust: feature "
                                   "\"client\"), or install a package that was built with it; "
                                   "a build from source needs libnghttp2-dev, libprotozero-dev "
                                   "and libssl-dev"};
}

}  // namespace firn::remote
