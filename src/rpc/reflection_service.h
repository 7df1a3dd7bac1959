// SPDX-License-Identifier: Apache-2.0
//
// Implements grpc.reflection, through which tools such as grpcurl discover a port's services.
#pragma once

#include "rpc/server_call.h"

namespace firn::server {

// Adds grpc.reflection, v1 and v1alpha, which describes the services that are in `methods`.
void AddReflectionMethods(MethodMap& methods);

}  // namespace firn::server
