using System.Xml.Linq;
using KvStore.Protocol.Client;
using KvStore.Protocol.Messages;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Tests.Manual;

internal sealed class KvdKeyRing(IKvClient kv) : IXmlRepository
{
    public static void AddTo(IServiceCollection services) => services.AddOptions<KeyManagementOptions>()
        .Configure<IKvClient>((options, kv) => options.XmlRepository = new KvdKeyRing(kv));

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        var scan = new ScanRequest { Prefix = "{shop}/key-ring/"u8.ToArray(), Consistency = ReadConsistency.Quorum };
        return [.. kv.ScanRecordsAsync(scan).ToBlockingEnumerable().Select(record => XElement.Parse(record.ValueText))];
    }

    public void StoreElement(XElement element, string friendlyName) =>
        kv.PutAsync($"{{shop}}/key-ring/{Guid.NewGuid()}", element.ToString()).AsTask().GetAwaiter().GetResult();
}
