// Package helm_test tests the chart and the files in deploy/kubernetes. The API server and its
// controllers are real, and the tests stand in for the nodes. Start reading at cluster_test.go.
// Only node_test.go has a real node.
package helm_test

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/releases"
	"bfsd/internal/test/tier"
	"bfsd/replica/transport"
)

const deployDir = "../../../deploy/"

const template = "helm template bfsd deploy/helm/bfsd -n bfsd --kube-version 1.29.0 "

// everything sets the values that are off by default.
const everything = ` --set replica.count=7,replica.storageClassName=disks,replica.priorityClassName=high \
	--set 'replica.nodeSelector.disk=ssd,replica.tolerations[0].operator=Exists,image.pullSecrets={registry}' \
	--set gateway.nodes.a=100,gateway.nodes.b=101,volume.enabled=true,monitoring.labels.release=prometheus \
	--set replica.accessMode=ReadWriteOnce,storageClass.mountPermissions=0770,gateway.kind=Deployment,allowSuidAndDevices=true \
	--set 'storageClass.sizes={500Mi,1Ti}'`

func TestManifestsAreTheChartsOutput(t *testing.T) {
	tier.Check(t)
	d := newDesk(t, "helm")
	d.run("helm lint --strict --kube-version 1.29.0 deploy/helm/bfsd --set monitoring.enabled=true" + everything)
	d.run("mkdir out; deploy/helm/render out; diff -u <(cat deploy/kubernetes/*.yaml) <(cat out/*.yaml)")

	release := strings.Fields(d.run("bin/release/bfsd --version"))[1]
	// The kubelet repeats a mount by itself.
	options := regexp.MustCompile(`(?m)^Options=(.*),retry=\d+,nofail,nosuid,nodev$`).FindStringSubmatch(kit.Read(t, deployDir+"mnt-bfsd.mount"))[1]
	options += ",nosuid,nodev"
	port := regexp.MustCompile(`(?s)job_name: bfsd-gateway.*?:(\d+)"`).FindStringSubmatch(kit.Read(t, deployDir+"prometheus/prometheus.yml"))[1]
	for file, want := range map[string]string{
		"replicas.yaml":     `image: "bfsd:` + release + `"`,
		"gateway.yaml":      "--status=127.0.0.1:" + port,
		"volume.yaml":       "mountOptions: [" + strings.ReplaceAll(options, ",", ", ") + "]",
		"storageclass.yaml": "mountOptions: " + options,
	} {
		if !strings.Contains(kit.Read(t, deployDir+"kubernetes/"+file), want) {
			t.Errorf("%s lacks %s", file, want)
		}
	}
}

// Without quotes, YAML reads 0.10 as the number 0.1, which is another release.
func TestChartKeepsEveryDigitOfARelease(t *testing.T) {
	chart := kit.Read(t, deployDir+"helm/bfsd/Chart.yaml")
	if want := "\nversion: " + transport.Release + ".0\nappVersion: \"" + transport.Release + "\"\n"; !strings.Contains(chart, want) {
		t.Errorf("Chart.yaml lacks %q", want)
	}
	helm := prereq.Program(t, "helm")
	for _, c := range []struct{ set, values, want string }{
		{want: `image: "bfsd:` + transport.Release + `"`},
		{set: "image.tag=0.10", want: `image: "bfsd:0.10"`},
		{set: "image.tag=next,gateway.imageTag=0.10", want: `image: "bfsd:0.10"`},
		{values: `image: {tag: "0.10"}`, want: `image: "bfsd:0.10"`},
		{values: "image: {tag: 0.10}", want: "want string"},
		{values: "gateway: {imageTag: 0.10}", want: "want string"},
	} {
		cmd := exec.CommandContext(t.Context(), helm, "template", deployDir+"helm/bfsd", "--kube-version=1.29.0",
			"--set=gateway.nodes.a=100", "--set="+c.set, "--values=-")
		cmd.Stdin = strings.NewReader(c.values)
		out, err := cmd.CombinedOutput()
		if !strings.Contains(string(out), c.want) || strings.Contains(string(out), `bfsd:0.1"`) {
			t.Errorf("%+v: %v\n%s", c, err, out)
		}
	}
}

func TestChartGivesACertificateToTheNamedGatewayAlone(t *testing.T) {
	tier.Check(t)
	out := newDesk(t, "helm").run(template + "--set gateway.nodes.a=100,gateway.nodes.b=101,gateway.tlsNodes[0]=b --show-only templates/gateway.yaml")
	first, second, _ := strings.Cut(out, "name: bfsd-gateway-101\n")
	for _, want := range []string{"--nfs=0.0.0.0:12049", "secretName: bfsd-gateway-101-tls", "BFSD_TLS_DIR, value: /etc/bfsd-tls", "mountPath: /etc/bfsd-tls"} {
		if strings.Contains(first, want) || !strings.Contains(second, want) {
			t.Errorf("only the second gateway must have %s:\n%s", want, out)
		}
	}
}

func TestOnlyAValueLiftsTheCheckOfReservedPorts(t *testing.T) {
	tier.Check(t)
	d := newDesk(t, "helm")
	for values, want := range map[string]int{"": 0, ",gateway.noReservedPorts=true": 1} {
		out := d.run(template + "--set gateway.nodes.a=100,gateway.nodes.b=101,gateway.tlsNodes[0]=b" + values)
		got := strings.Count(out, `{name: BFSD_RESERVED_PORTS, value: "0"}`)
		if got != want {
			t.Errorf("with %q, %d gateways accept any port, want %d", values, got, want)
		}
	}
}

func TestAGatewaysStatusLeavesItsNodeOnlyForPrometheus(t *testing.T) {
	tier.Check(t)
	d := newDesk(t, "helm")
	for values, want := range map[string]string{
		"gateway.tlsNodes[0]=a":                                "--status=127.0.0.1:",
		"gateway.publishStatus=true":                           "--status=0.0.0.0:",
		"monitoring.enabled=true":                              "--status=0.0.0.0:",
		"monitoring.enabled=true,monitoring.tokenSecret=names": `credentials: {name: "names", key: token}`,
	} {
		if out := d.run(template + "--set gateway.nodes.a=100," + values); !strings.Contains(out, want) {
			t.Errorf("with %s the manifests lack %s", values, want)
		}
	}
}

func TestValuesKeepTheDeploymentAndSetuidPrograms(t *testing.T) {
	tier.Check(t)
	out := newDesk(t, "helm").run(template + everything)
	for text, want := range map[string]int{"kind: Deployment": 2, "type: Recreate": 2, "DaemonSet": 0, "nosuid": 0, "nodev": 0} {
		if got := strings.Count(out, text); got != want {
			t.Errorf("the manifests have %q %d times, want %d", text, got, want)
		}
	}
}

func TestChartHasAClassForEachSize(t *testing.T) {
	tier.Check(t)
	d := newDesk(t, "helm")
	field := regexp.MustCompile(`(?m)^  (?:name|share|mountPermissions): (.*)$`)
	for values, want := range map[string]string{
		"sizes={10Gi,1Ti}":                           "bfsd / bfsd-10gi /volumes/10gi 0777 bfsd-1ti /volumes/1ti 0777",
		"sizes={10Gi},enabled=false":                 "bfsd-10gi /volumes/10gi 0777",
		"sizes={10Gi},name=nfs,sizesShare=/":         "nfs / nfs-10gi /10gi 0777",
		"sizes={10Gi},mountPermissions=0770":         "bfsd / 0770 bfsd-10gi /volumes/10gi 0770",
		"sizes={10Gi},enabled=false,sizesShare=null": "bfsd-10gi /volumes/10gi 0777", // as with --reuse-values
	} {
		set := regexp.MustCompile(`\w+=`).ReplaceAllString(values, "storageClass.$0")
		var got []string
		for _, match := range field.FindAllStringSubmatch(d.run(template+"--show-only templates/storageclass.yaml --set '"+set+"'"), -1) {
			got = append(got, strings.Trim(match[1], `"`))
		}
		want = "bfsd-mount-options " + want
		if strings.Join(got, " ") != want {
			t.Errorf("with %s the manifests have %q, want %q", values, got, want)
		}
	}
}

func TestChartRefusesWrongValues(t *testing.T) {
	tier.Check(t)
	d := newDesk(t, "helm")
	for values, reason := range map[string]string{
		"replica.count=5":                         "count",
		"replica.storage=20GiB":                   "storage",
		"replica.storageClassName=bfsd":           "name a class of disks",
		"replica.accessMode=ReadWriteMany":        "accessMode",
		"storageClass.mountPermissions=rwx":       "mountPermissions",
		"storageClass.sizes[0]=10GiB":             "sizes",
		"storageClass.sizes[0]=0Gi":               "sizes",
		"'storageClass.sizes={1Gi,1Gi}'":          "sizes",
		"storageClass.sizesShare=volumes":         "sizesShare",
		"gateway.node.a=100":                      "not allowed",
		"gateway.nodes.a=100,gateway.nodes.b=100": "gives a and b the id 100",
		"gateway.tlsNodes[0]=a":                   "gateway.nodes lacks",
		"gateway.kind=Pod":                        "kind",
		"gateway.statusPort=12049":                "must differ",
	} {
		d.refuses(template+"--set "+values, reason)
	}
	d.refuses(template+"--set replica.storageClassName=bfsd-1gi,storageClass.sizes[0]=1Gi", "name a class of disks")
}

func TestChartAlertsOnAMissingPod(t *testing.T) {
	tier.Check(t)
	d := newDesk(t, "helm", "promtool")
	_, rule, _ := strings.Cut(d.run(template+"--set monitoring.enabled=true"), "kind: PrometheusRule\n")
	_, rule, _ = strings.Cut(rule, "\nspec:\n")
	rule, _, _ = strings.Cut(rule, "\n---")
	if got, want := strings.Count(rule, "- alert:"), strings.Count(kit.Read(t, deployDir+"prometheus/alerts.yml"), "- alert:")+2; got != want {
		t.Errorf("the chart has %d alerts, want %d", got, want)
	}
	kit.Write(t, d.path("rules.yml"), rule, 0o644)
	kit.Write(t, d.path("test.yml"), `rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="bfsd-replica", instance="replica-0"}', values: 1+0x10}
      - {series: 'up{job="bfsd-replica", instance="replica-1"}', values: 1+0x10}
      - {series: 'up{job="bfsd-replica", instance="replica-2"}', values: 1+0x10}
      - {series: 'up{job="bfsd-replica", instance="replica-3"}', values: 1+0x5 stale}
    alert_rule_test:
      - {eval_time: 5m, alertname: BfsdPodMissing}
      - eval_time: 9m
        alertname: BfsdPodMissing
        exp_alerts:
          - exp_labels: {severity: page, job: bfsd-replica}
            exp_annotations:
              summary: "replicas without a running pod: 1"
              description: kubectl -n bfsd describe pods says why.
`, 0o644)
	d.run("promtool test rules test.yml")
}

// Kubernetes refuses changes to many fields, and only an API server knows which.
func TestManifestsApplyOverThoseOfTheLastRelease(t *testing.T) {
	tier.Long(t)
	c := newControlPlane(t)
	prereq.History(t, releases.Last())
	old, err := exec.Command(prereq.Program(t, "git"), "-C", deployDir, "archive", releases.Last(), ".").Output()
	kit.Must(t, err)
	kit.Write(t, c.path("old.tar"), string(old), 0o644)
	c.run("mkdir old; tar -xf old.tar -C old; kubectl apply -f old/kubernetes")
	c.run("kubectl apply --validate=strict -f deploy/kubernetes")
	got := c.run(`kubectl -n bfsd get statefulsets -o jsonpath='{range .items[*]}{.spec.updateStrategy.type} {..imagePullPolicy},{end}'`)
	if want := strings.Repeat("OnDelete IfNotPresent,", 4); got != want {
		t.Errorf("the replicas have %q, want %q", got, want)
	}
	c.run(`helm install bfsd deploy/helm/bfsd -n bfsd --set gateway.nodes.node-1=100 --take-ownership --server-side=false
		helm upgrade bfsd deploy/helm/bfsd -n bfsd --set gateway.nodes.node-1=100,image.tag=next`)
	c.run(`helm install other old/helm/bfsd -n other --create-namespace --set storageClass.name=other,gateway.nodes.node-2=100 \
			--set volume.enabled=true,volume.name=other
		helm upgrade other deploy/helm/bfsd -n other --reuse-values
		helm upgrade other deploy/helm/bfsd -n other --reset-then-reuse-values`)
	if got := c.run("kubectl -n other get deployments,daemonsets -o name"); got != "daemonset.apps/bfsd-gateway-100\n" {
		t.Errorf("after the upgrade the gateways are %q, want one DaemonSet", got)
	}

	c.run(`helm uninstall other -n other
		helm install other deploy/helm/bfsd -n other --set storageClass.name=other,volume.enabled=true,volume.name=other`)
	if got := c.run("kubectl get pv/other pvc/other -o jsonpath='{..deletionTimestamp}'"); got != "" {
		t.Errorf("after a new install, volume or claim are being deleted since %s", got)
	}
}
