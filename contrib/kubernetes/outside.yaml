# Lets hosts and pipelines outside Kubernetes reach the members, at port 30382 of each node. The type LoadBalancer works too.
# Invitations also have the members' internal names, so a host may log that it cannot resolve one before it tries the next address.
apiVersion: v1
kind: Service
metadata:
  name: concordfs-outside
spec:
  type: NodePort
  selector: {app.kubernetes.io/name: concordfs}
  ports:
    - {name: hosts, port: 2382, nodePort: 30382}
