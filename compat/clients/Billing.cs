// Writes an invoice for every order.
using System.Runtime.InteropServices;
using NATS.Client.Core;
using NATS.Net;

await using var nats = new NatsClient(new NatsOpts
{
    Url = Environment.GetEnvironmentVariable("NATS_URL")!,
    Name = "billing",
    AuthOpts = new NatsAuthOpts { Username = "billing", Password = Environment.GetEnvironmentVariable("NATS_PASSWORD") },
    InboxPrefix = "_INBOX_billing",
    PingInterval = TimeSpan.FromSeconds(10),
    MaxPingOut = 2,
    RetryOnInitialConnect = true,
    MaxReconnectRetry = -1,
    IgnoreAuthErrorAbort = true, // keeps retrying after a refused login
    ReconnectWaitMin = TimeSpan.FromSeconds(1),
    ReconnectJitter = TimeSpan.FromSeconds(1),
    RequestTimeout = TimeSpan.FromSeconds(2),
});
nats.Connection.LameDuckModeActivated += async (_, _) => await Console.Error.WriteLineAsync("the server is about to stop");
nats.Connection.ConnectionDisconnected += async (_, e) => await Console.Error.WriteLineAsync($"disconnected: {e.Message}");
nats.Connection.ConnectionOpened += async (_, e) => await Console.Error.WriteLineAsync($"connected: {e.Message}");

string? tax = null;
while (tax is null)
{
    try
    {
        tax = (await nats.RequestAsync<string>("tax")).Data;
    }
    catch (NatsException e) // NatsNoRespondersException is returned immediately, NatsNoReplyException after two seconds
    {
        Console.Error.WriteLine($"tax: {e.Message}");
        await Task.Delay(1000);
    }
}

await using var orders = await nats.Connection.SubscribeCoreAsync<string>("orders", queueGroup: "billing");
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);

await foreach (var order in orders.Msgs.ReadAllAsync())
{
    await nats.PublishAsync("invoices", $"{order.Data} plus {tax}");
}
await nats.PingAsync(); // the PONG confirms that the server has all invoices

void Stop(PosixSignalContext context)
{
    context.Cancel = true; // the program exits after the last order
    _ = orders.DrainAsync().AsTask();
}
