"""Writes an invoice for every order."""

import asyncio
import logging
import os
import random
import signal

import nats


async def main():
    stop = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)

    async def disconnected():
        logging.warning("disconnected")

    async def reconnected():
        logging.warning("connected to %s", nc.connected_url.netloc)

    nc = await nats.connect(
        os.environ["NATS_URL"].split(","),
        name="billing",
        user="billing",
        password=os.environ["NATS_PASSWORD"],
        inbox_prefix="_INBOX_billing",
        ping_interval=10,
        max_outstanding_pings=2,
        max_reconnect_attempts=-1,  # also applies to the first connection
        reconnect_time_wait=random.uniform(1, 2),  # adds jitter
        disconnected_cb=disconnected,
        reconnected_cb=reconnected,
    )

    tax = None
    while tax is None:
        try:
            tax = await nc.request("tax", timeout=2)
        except nats.errors.Error as err:  # NoRespondersError is returned immediately, TimeoutError after two seconds
            logging.warning("tax: %r", err)
            await asyncio.sleep(1)

    async def bill(order):
        await nc.publish("invoices", order.data + b" plus " + tax.data)

    await nc.subscribe("orders", queue="billing", cb=bill)
    await stop.wait()
    await nc.drain()  # unsubscribes, finishes pending orders, and closes


asyncio.run(main())
