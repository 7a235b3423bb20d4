// fabric8 and the official Java client against the cluster of KUBECONFIG. A line for each check, exit code 1 if one fails.
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import com.google.gson.reflect.TypeToken;
import io.fabric8.kubernetes.api.model.ConfigMap;
import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.kubernetes.client.Exec;
import io.kubernetes.client.PodLogs;
import io.kubernetes.client.PortForward;
import io.kubernetes.client.custom.V1Patch;
import io.kubernetes.client.openapi.apis.CoreV1Api;
import io.kubernetes.client.openapi.models.V1ConfigMap;
import io.kubernetes.client.openapi.models.V1ObjectMeta;
import io.kubernetes.client.util.Config;
import io.kubernetes.client.util.PatchUtils;
import io.kubernetes.client.util.Watch;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.net.Socket;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;

public class Clients {
  static final String NAMESPACE = "default", POD = "target";
  static final String[] COMMAND = {"sh", "-c", "echo out; exit 3"};
  static boolean failed;

  public static void main(String[] words) throws Exception {
    fabric8();
    official();
    System.exit(failed ? 1 : 0);
  }

  static void fabric8() {
    var client = new KubernetesClientBuilder().build();
    var pod = client.pods().inNamespace(NAMESPACE).withName(POD);
    check("fabric8: apply, patch, informer over WebSocket", "new", () -> {
      ConfigMap wanted = new ConfigMapBuilder().withNewMetadata().withName("fabric8").endMetadata().addToData("key", "old").build();
      var own = client.configMaps().inNamespace(NAMESPACE).resource(wanted);
      own.forceConflicts().serverSideApply();
      var changed = own.informOnCondition(all -> all.size() == 1 && all.get(0).getData().get("key").equals("new"));
      own.edit(each -> new ConfigMapBuilder(each).addToData("key", "new").build());
      return changed.get().get(0).getData().get("key");
    });
    check("fabric8: logs", "first", () -> lines(pod.watchLog().getOutput()).readLine());
    check("fabric8: exec", "3 out\n", () -> {
      var out = new ByteArrayOutputStream();
      return pod.writingOutput(out).exec(COMMAND).exitCode().get() + " " + out.toString(UTF_8);
    });
    check("fabric8: port-forward", true, () -> {
      try (var forward = pod.portForward(8080); var socket = new Socket("127.0.0.1", forward.getLocalPort())) {
        return saysHello(socket.getOutputStream(), socket.getInputStream());
      }
    });
  }

  static void official() throws Exception {
    var client = Config.defaultClient().setReadTimeout(0);
    var core = new CoreV1Api(client);
    check("official: watch, patch", "ADDED new", () -> {
      var created = core.createNamespacedConfigMap(NAMESPACE, new V1ConfigMap().metadata(new V1ObjectMeta().generateName("java-")).data(Map.of("key", "old"))).execute();
      var name = created.getMetadata().getName();
      var call = core.listNamespacedConfigMap(NAMESPACE).fieldSelector("metadata.name=" + name).watch(true).buildCall(null);
      try (Watch<V1ConfigMap> watch = Watch.createWatch(client, call, new TypeToken<Watch.Response<V1ConfigMap>>() {}.getType())) {
        var first = watch.next().type;
        var patch = core.patchNamespacedConfigMap(name, NAMESPACE, new V1Patch("{\"data\":{\"key\":\"new\"}}"));
        PatchUtils.patch(V1ConfigMap.class, () -> patch.buildCall(null), V1Patch.PATCH_FORMAT_JSON_MERGE_PATCH, client);
        return first + " " + watch.next().object.getData().get("key");
      }
    });
    check("official: logs", "first", () -> lines(new PodLogs(client).streamNamespacedPodLog(NAMESPACE, POD, null)).readLine());
    check("official: exec", "out 3", () -> {
      var process = new Exec(client).exec(NAMESPACE, POD, COMMAND, false);
      return lines(process.getInputStream()).readLine() + " " + process.waitFor();
    });
    check("official: port-forward", true, () -> {
      var forward = new PortForward(client).forward(NAMESPACE, POD, List.of(8080));
      return saysHello(forward.getOutboundStream(8080), forward.getInputStream(8080));
    });
  }

  static boolean saysHello(OutputStream out, InputStream in) throws Exception {
    out.write("GET / HTTP/1.0\r\n\r\n".getBytes(UTF_8));
    out.flush();
    return lines(in).lines().anyMatch("hello"::equals);
  }

  static BufferedReader lines(InputStream in) {
    return new BufferedReader(new InputStreamReader(in, UTF_8));
  }

  static void check(String name, Object expected, Callable<Object> action) {
    var task = new FutureTask<>(action);
    new Thread(task).start();
    Object result;
    try {
      result = task.get(90, SECONDS);
    } catch (Exception error) {
      result = error;
    }
    failed |= !expected.equals(result);
    System.out.println(expected.equals(result) ? "ok " + name : "FAIL " + name + ": " + result);
  }
}
