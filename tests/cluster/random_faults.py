# SPDX-License-Identifier: Apache-2.0
"""The faults that a test may choose for a node on a partitionable network, with the seed for its
choices and the duration of a soak."""
import os
import random

import network

MINUTES = float(os.environ.get("FIRN_SOAK_MINUTES", "0"))
SEED = int(os.environ.get("FIRN_MISFORTUNE_SEED", "0")) or random.SystemRandom().randrange(1 << 32)

MISFORTUNES = {
    "killed": lambda node: node.kill(),
    "paused": lambda node: node.pause(),
    "without peers": lambda node: node.place.unplug(network.PEERS),
    "without clients": lambda node: node.place.unplug(network.CLIENTS),
    "mute": lambda node: node.place.mute(),
    "deaf": lambda node: node.place.deafen(),
    "split off": lambda node: node.place.split_off(),
}


async def heal(net, struck):
    net.heal()
    for node in struck:
        if node.is_running:
            node.resume()
        else:
            node.start()
    for node in struck:
        await node.ready()
