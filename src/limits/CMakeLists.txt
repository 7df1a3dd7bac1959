# SPDX-License-Identifier: Apache-2.0
firn_part(limits SOURCES limit.cc USES base)
