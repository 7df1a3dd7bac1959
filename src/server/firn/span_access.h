// SPDX-License-Identifier: Apache-2.0
//
// Authorizes spans. Permissions follow a keyspace's name, so the caller must also verify that the
// name has the span's number.
#pragma once

#include <string_view>

#include "replica/types/span.h"
#include "server/access/access.h"

namespace firn::server {

// The empty name stands for the default keyspace. Without a span, it asks for all keys.
Access::Denial MayAccess(const Access& access, etcd::Permission::Kind kind,
                         std::string_view keyspace, const Span& span = {.is_range = true});
// Includes the default keyspace, and those that are created later.
Access::Denial MayReadAllKeyspaces(const Access& access);

}  // namespace firn::server
